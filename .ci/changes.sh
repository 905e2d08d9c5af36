# shellcheck shell=bash disable=SC2154
# How .ci/run tells what has changed, and what must run for it. It sets asked_for, its arguments, and stage.
# A failure of git or go ends the run, since it is no reason to skip anything.

slices=8
latest_start_minutes=45 # of an extra stage, so that a landing ends within the hour

# slice_of [./FOLDER] prints the slice in which this stage runs a package, whatever has changed. Each
# takes a few minutes. The last line leaves nothing without a slice.
slice_of() {
  case $stage:${1:-} in
    all:./compat_test/clients) echo 1 ;;
    all:./compat_test/deploy | all:./bench/* | all:*/consoletest) echo 2 ;;
    all:* | foreign_vet:*) echo 3 ;;
    clients:* | bench:*) echo 4 ;;
    peers:*) echo 5 ;;
    race:*) echo 6 ;;
    fuzz:* | laptop:*) echo 7 ;;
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
reach() { changed_files | go run ./internal/tools/reach "$@"; }

# in_slice [./FOLDER] reports whether it is this stage's turn, for that package or as a whole.
in_slice() { [[ $(slice_of "$@") == "$slice" ]]; }

# select_reached SCOPE ./FOLDER... sets the array selected to the packages that this stage must run, and
# says why. It fails if there are none. internal/tools/reach explains the scopes. A stage that was asked for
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

# is_too_late STAGE reports whether a landing has no time left for a stage outside its slice, and says so.
is_too_late() {
  local stage=$1
  [[ -z $asked_for ]] && ((SECONDS >= latest_start_minutes * 60)) && ! in_slice '' &&
    echo "== $stage is left to slice $(slice_of ''), since $latest_start_minutes minutes have passed; .ci/run $stage runs it anyway"
}

# some_tests FOLDER lists the tests of a quarter of its files, which rotates with the slice, those of
# the changed test files, and those of NAME*_test.go for each changed NAME.go.
some_tests() {
  local file other changed=
  [[ -z $base ]] || changed=$(changed_files ":(glob)$1/*.go") || exit
  for file in "$1"/*_test.go; do
    if (($(cksum <<<"$file" | cut -d ' ' -f 1) % 4 == slice % 4)); then echo "$file"; fi
    for other in $changed; do [[ $file != "${other%.go}"* ]] || echo "$file"; done
  done | sort -u | while read -r file; do tests_in "$file"; done
}

# tests_in FILE... lists their tests, and fails if a file is missing.
tests_in() { sed -nE 's/^func ((Test|Fuzz|Example)\w*).*/\1/p' "$@"; }
