# shellcheck shell=bash disable=SC2154
# How .ci/run tells what has changed. It sets asked_for, its arguments, and stage.

# changed_files PATHSPEC... lists those that were changed in the day before the last commit, or since.
# A clone does not know which commits have passed before, and a day covers a series that lands together.
changed_files() {
  {
    git log --since="@$(($(git log -1 --format=%ct) - 86400))" --no-renames --name-only --format= -- "$@" &&
      git diff --no-renames --name-only HEAD -- "$@" &&
      git ls-files --others --exclude-standard -- "$@"
  } | sort -u
}

# is_due WHAT PATHSPEC... reports whether the stage must run, and says why. It must if it was asked for,
# by name or by "full", or if one of the files has changed. Every stage depends on .ci/run too.
is_due() {
  [[ -z $asked_for ]] || return 0
  local found
  found=$(changed_files .ci/run "${@:2}") || exit # a failure of git is no reason to skip
  if [[ -z $found ]]; then
    echo "skipped: no change to $1 since a day before the last commit; .ci/run $stage runs it anyway"
    return 1
  fi
  echo "runs because ${found%%$'\n'*} has changed"
}
