# shellcheck shell=bash disable=SC2154
# How .ci/run runs tests and reports on them. It sets work, a temporary folder, and stage.
# The events of go test -json are kept in one file for each stage, $work/events/STAGE.json.

mkdir "$work/events"

# build_programs builds cellserver and cellgate once, for all tests that start them.
build_programs() {
  [[ -d $work/programs ]] || go build -o "$work/programs/" ./cmd/cellserver ./cmd/cellgate
  export CELLSERVER_PROGRAMS=$work/programs
}

# packages_with PATTERN lists the packages in which a line of a test file matches.
packages_with() { git grep --untracked -lE "$1" -- '*_test.go' | xargs dirname | sort -u | sed 's|^|./|'; }

# as_folders turns import paths, one a line, into ./FOLDER.
as_folders() { sed "s|^$(go list -m)/|./|"; }

# as_in_container COMMAND... leaves root only the capabilities that it has on GitHub: Docker's defaults, and
# those that the workflow adds. So a test that needs another one fails on every machine.
as_in_container() {
  if ((EUID)) || [[ $stage == kubernetes ]]; then "$@"; return; fi
  local added defaults=(audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw setfcap setgid setpcap setuid sys_chroot)
  mapfile -t added < <(grep -oP -- '--cap-add=\K\w+' .github/workflows/run.yml)
  setpriv --inh-caps=-all --bounding-set="-all$(printf ',+%s' "${defaults[@]}" "${added[@],,}")" "$@"
}

go_test=(go test) # the laptop stages have their own

# run_tests ARGUMENT... is go test. It shows a line for each package as it ends, then all output of the
# tests that failed. It fails too if a test is skipped for a reason that skipped_on_purpose does not know.
# Vet has its own stage, and would otherwise run again for each set of build flags.
run_tests() {
  local status=0 skipped output=$work/last.json
  build_programs
  as_in_container "${go_test[@]}" -json -vet=off -count=1 "$@" </dev/null | tee "$output" | jq -j --unbuffered '
      select(.Action == "build-output" or (.Action == "output" and .Test == null)).Output
      | select(test("^(PASS|FAIL|[?].*)\n$") | not)' || status=$?
  cat "$output" >>"$work/events/$stage.json"
  if ((status)); then
    # A test that was running when its package timed out has no last event.
    jq -js 'map(select(.Test != null)) | group_by([.Package, .Test])[]
      | select(any(.Action == "pass" or .Action == "skip") | not)[]
      | select(.Action == "output").Output | select(startswith("=== ") | not)' "$output"
    summarize_failures "$output"
    return $status
  fi
  [[ $stage != laptop_* ]] || return 0 # it lacks root and tools on purpose
  skipped=$(comm -23 <(tests_that skip "$output") <(skipped_on_purpose "$output"))
  [[ $stage == guest* ]] || skipped=$(sed '\|/compat_test/guest |d' <<<"$skipped") # only those stages have a kernel
  [[ $stage == kubernetes ]] || skipped=$(sed '\|/compat_test/kubernetes |d' <<<"$skipped")
  [[ -z $skipped ]] || { printf 'skipped:\n%s\n' "$skipped"; return 1; }
}

# summarize_failures FILE names the tests and packages that failed, and repeats the first line of each
# crash. Otherwise the end of a log would show only the last of thousands of lines of stack traces.
summarize_failures() {
  jq -r '([.Package, .Test // empty] | join(" ")) as $name
    | if .Action == "fail" then "failed: \($name)"
      else .Output // empty | select(test("^(panic|fatal error|SIG[A-Z]+|ThreadSanitizer): "))
        | "crashed: \($name): \(rtrimstr("\n"))" end' "$1"
}

# tests_that ACTION FILE... lists the tests and subtests that ended so, as PACKAGE TEST.
tests_that() { jq -r --arg action "$1" 'select(.Action == $action and .Test != null) | "\(.Package) \(.Test)"' "${@:2}" | sort -u; }

# skipped_on_purpose FILE lists the tests that testenv.SkipUnlessAll or skipOptional in compat_test/clients has skipped,
# and the test that the stage spreadsheet runs.
skipped_on_purpose() {
  jq -r 'select(.Action == "output" and (.Output | endswith(": needs CELLSERVER_ALL=1\n", ", which CI does not install\n",
      ", which the stage spreadsheet installs\n")))
    | "\(.Package) \(.Test)"' "$1" | sort -u
}

# run_pattern turns the names of tests, one a line, into a -run pattern for just these.
run_pattern() { sed 's/.*/^&$/' | paste -sd '|'; }

# note_cpu sets cpu to the CPU seconds of all processes that this shell has waited for.
note_cpu() {
  times >"$work/times" # a subshell would have its own count
  cpu=$(awk -F '[ms ]+' 'NR == 2 { printf "%d", 60 * ($1 + $3) + $2 + $4 }' "$work/times")
}

# run_stage runs a stage, then prints its time, its CPU time and its ten slowest tests.
run_stage() {
  stage=$1
  echo "== $stage"
  note_cpu
  local started=$SECONDS cpu_before=$cpu
  : >"$work/events/$stage.json"
  "stage_$stage"
  note_cpu
  echo "   $stage: $((SECONDS - started)) s, $((cpu - cpu_before)) CPU s"
  jq -rn '[inputs | select(.Action == "pass" and .Test != null and .Elapsed >= 1)] | sort_by(-.Elapsed)[:10][]
    | "     \(.Elapsed | round) s \(.Package | sub(".*/cellserver/"; "")) \(.Test)"' "$work/events/$stage.json"
}

# print_totals STATUS counts the tests of all stages, each subtest as one. A skipped test that has
# passed in another stage counts as passed.
print_totals() {
  local passed failed skipped events=$work/events.json
  find "$work/events" -name '*.json' -exec cat {} + >"$events"
  passed=$(tests_that pass "$events" | tee "$work/passed" | wc -l)
  failed=$(tests_that fail "$events" | wc -l)
  skipped=$(tests_that skip "$events" | comm -23 - "$work/passed" | wc -l)
  (($1 == 0 || failed)) || failed=1
  [[ -z ${CELLSERVER_PASSED:-} ]] || cp "$work/passed" "$CELLSERVER_PASSED"
  note_cpu
  echo "in all: $SECONDS s, $cpu CPU s"
  echo "$passed passed, $failed failed, $skipped skipped"
}
