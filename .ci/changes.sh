# shellcheck shell=bash disable=SC2154
# How .ci/run tells what has changed, and what must run for it. It sets asked_for, its arguments, and stage.
# A failure of git or go ends the run, since it is no reason to skip anything.

slices=8

# slice_of [./FOLDER] prints the slice in which this stage runs a package, whatever has changed. Each
# takes a few minutes. The last line leaves nothing without a slice.
slice_of() {
  case $stage:${1:-} in
    all:./compat_test/clients) echo 1 ;;
    all:./compat_test/deploy | all:./bench/* | all:*/consoletest) echo 2 ;;
    all:*) echo 3 ;;
    clients:*) echo 4 ;;
    peers:*) echo 5 ;;
    race:*) echo 6 ;;
    fuzz:* | invariants:*) echo 7 ;;
    *) echo 8 ;;
  esac
}

# clean_commit prints HEAD, unless the work tree differs from it.
clean_commit() { [[ -n $(git status --porcelain) ]] || git rev-parse HEAD; }

# begin_landing sets base to the nearest commit whose landing has passed with this version of Go, and
# slice to the one after that landing's. So a landing that has failed gets the same slice again.
begin_landing() {
  local commit history changed
  landings=${XDG_CACHE_HOME:-$HOME/.cache}/cellserver-landings/$(go env GOVERSION)
  history=$(git rev-list --date-order HEAD)
  base='' slice='' last_slice=$(($(wc -l <<<"$history") % slices)) tested=$(clean_commit)
  if [[ -n ${CELLSERVER_BASE:-} ]]; then
    base=$CELLSERVER_BASE tested='' # nothing shows that this base has passed
  else
    for commit in $history; do
      if [[ -s $landings/$commit ]]; then base=$commit last_slice=$(<"$landings/$commit") && break; fi
    done
  fi
  changed=$(changed_files ':!*.md' ':!docs')
  [[ -z $changed ]] || slice=$((last_slice % slices + 1))
  echo "base: ${base:-none has passed here, so every file counts as changed}"
  echo "slice: ${slice:-none, since no code has changed}"
}

# record_landing makes HEAD the base of later landings, if exactly that commit has passed.
record_landing() {
  [[ -n $tested && $tested == "$(clean_commit)" ]] || return 0
  mkdir -p "$landings"
  echo "${slice:-$last_slice}" >"$landings/$tested"
}

# changed_files PATHSPEC... lists those that differ from the base, or all if there is none.
changed_files() {
  {
    git diff --no-renames --name-only "${base:-$(git hash-object -t tree /dev/null)}" -- "$@" &&
      git ls-files --others --exclude-standard -- "$@"
  } | sort -u
}

# reach [FLAG] prints FOLDER FILE for each package that a changed file reaches. The folder * means all.
reach() { changed_files | go run ./internal/reach "$@"; }

# in_slice [./FOLDER] reports whether it is this stage's turn, for that package or as a whole.
in_slice() { [[ $(slice_of "$@") == "$slice" ]]; }

# select_reached SCOPE ./FOLDER... sets the array selected to the packages that this stage must run, and
# says why. It fails if there are none. internal/reach explains the scopes. A stage that was asked for
# runs them all.
select_reached() {
  local reached folder cause skipped=()
  selected=("${@:2}")
  [[ -z $asked_for ]] || return 0
  reached=$(reach -scope "$1") || exit
  if reaches_everything "$reached"; then return 0; fi
  selected=()
  for folder in "${@:2}"; do
    cause=$(sed -n "s|^${folder#./} ||p" <<<"$reached")
    if [[ -n $cause ]]; then
      echo "runs $folder because $cause has changed"
      selected+=("$folder")
    elif in_slice "$folder"; then
      echo "runs $folder in slice $slice"
      selected+=("$folder")
    else
      skipped+=("$folder")
    fi
  done
  ((${#skipped[@]} == 0)) || echo "left to other slices (.ci/run $stage runs them anyway): ${skipped[*]}"
  ((${#selected[@]}))
}

# select_page_tests ./FOLDER sets the array page_tests. If the package was selected for changed pages
# alone, those are the tests that read them. Otherwise it is empty, and all tests must run.
select_page_tests() {
  local found
  page_tests=()
  if [[ -n $asked_for ]] || in_slice "$1"; then return; fi
  found=$(reach -pages "${1#./}") || exit
  read -ra page_tests <<<"$found"
  [[ -z $found ]] || echo "of $1, only these read the changed pages: ${page_tests[*]}"
}

# reaches_everything REACHED reports whether that output of reach has a file that no rule knows, and says so.
reaches_everything() { sed -n 's/^\* \(.*\)/runs whole because \1 has changed, which may reach anything/p' <<<"$1" | grep .; }

# is_due WHAT PATHSPEC... reports whether the stage must run, and says why. It must if it was asked for,
# in its slice, or if one of the files has changed, or a file that reaches everything.
is_due() {
  [[ -z $asked_for ]] || return 0
  if in_slice ''; then echo "runs in slice $slice" && return 0; fi
  local found
  found=$(reach) || exit
  if reaches_everything "$found"; then return 0; fi
  found=$(changed_files "${@:2}") || exit
  if [[ -z $found ]]; then
    echo "left to slice $(slice_of ''): no change to $1; .ci/run $stage runs it anyway"
    return 1
  fi
  echo "runs because ${found%%$'\n'*} has changed"
}
