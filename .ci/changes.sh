# shellcheck shell=bash disable=SC2154
# How .ci/run tells what has changed, and what that can reach. It sets asked_for, its arguments, and stage.
# A failure of git or go ends the run, since it is no reason to skip anything.

# changed_files PATHSPEC... lists those that differ from the commit CELLSERVER_BASE. Without it, they
# are those that were changed in the day before the last commit, or since. A clone does not know which
# commits have passed before, and a day covers a series that lands together.
changed_files() {
  {
    if [[ -z ${CELLSERVER_BASE:-} ]]; then
      git log --since="@$(($(git log -1 --format=%ct) - 86400))" -c --no-renames --name-only --format= -- "$@"
    fi &&
      git diff --no-renames --name-only "${CELLSERVER_BASE:-HEAD}" -- "$@" &&
      git ls-files --others --exclude-standard -- "$@"
  } | sed '/^$/d' | sort -u
}

# reach [FLAG] prints FOLDER FILE for each package that a changed file reaches. The folder * means all.
reach() { changed_files | go run ./internal/reach "$@"; }

# select_reached [-imports] ./FOLDER... sets the array selected to the packages that this stage must
# run, and says why. It fails if there are none. A stage that was asked for runs them all.
select_reached() {
  local flag=-imports=false reached folder cause skipped=()
  if [[ ${1:-} == -imports ]]; then flag=$1 && shift; fi
  selected=("$@")
  [[ -z $asked_for ]] || return 0
  reached=$(reach "$flag") || exit
  if reaches_everything "$reached"; then return 0; fi
  selected=()
  for folder; do
    cause=$(sed -n "s|^${folder#./} ||p" <<<"$reached")
    if [[ -n $cause ]]; then
      echo "runs $folder because $cause has changed"
      selected+=("$folder")
    else
      skipped+=("$folder")
    fi
  done
  ((${#skipped[@]} == 0)) || echo "skipped, since no change reaches them (.ci/run $stage runs them anyway): ${skipped[*]}"
  ((${#selected[@]}))
}

# reaches_everything REACHED reports whether that output of reach has a file that no rule knows, and says so.
reaches_everything() { sed -n 's/^\* \(.*\)/runs whole because \1 has changed, which may reach anything/p' <<<"$1" | grep .; }

# is_due WHAT PATHSPEC... reports whether the stage must run, and says why. It must if it was asked for,
# by name or by "full", or if one of the files has changed, or a file that reaches everything.
is_due() {
  [[ -z $asked_for ]] || return 0
  local found
  found=$(reach) || exit
  if reaches_everything "$found"; then return 0; fi
  found=$(changed_files "${@:2}") || exit
  if [[ -z $found ]]; then
    echo "skipped: no change to $1 since ${CELLSERVER_BASE:-a day before the last commit}; .ci/run $stage runs it anyway"
    return 1
  fi
  echo "runs because ${found%%$'\n'*} has changed"
}
