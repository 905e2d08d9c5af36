# shellcheck shell=bash
# What a landing adds to its fixed checks. Both choices follow from the repository alone, so the same
# commit gets the same checks on every machine.

# base_commit prints CELLSERVER_BASE, or else the last commit that is three hours older than HEAD. A young
# repository gets the empty tree, so that every file counts as changed.
base_commit() {
  local base=${CELLSERVER_BASE:-}
  [[ -n $base ]] || base=$(git rev-list -1 --first-parent --min-age=$(($(git log -1 --format=%ct) - 3 * 3600)) HEAD)
  git rev-parse --verify "${base:-$(git hash-object -t tree /dev/null)}^{}"
}

# changed_folders BASE FOLDER... lists those of the folders that have changed, also without a commit. A file
# belongs to the innermost folder that contains it, so testdata counts for its package. An example counts for the
# folder that tests it.
changed_folders() {
  local file
  { git diff -z --no-renames --name-only "$1" -- && git ls-files -z --others --exclude-standard; } |
    while IFS= read -rd '' file; do
      case $file in
        examples/plans/*) file=clients/python/$file ;;
        examples/*/*) file=compat_test/clients/$file ;;
      esac
      file=./$file
      while [[ $file == */* ]]; do
        file=${file%/*}
        if [[ " ${*:2} " == *" $file "* ]]; then echo "$file" && break; fi
      done
    done | sort -u
}

# current_slice SLICE... prints one of its arguments. Each commit moves on to the next.
current_slice() {
  local commits
  commits=$(git rev-list --count HEAD)
  echo "${@:commits % $# + 1:1}"
}
