name: Landing

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

# Each push has a group of its own. GitHub cancels a run that waits in a group, and the next would not test its changes.
concurrency:
  group: landing-${{ github.event_name == 'push' && github.sha || github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  landing:
    uses: ./.github/workflows/run.yml

  # The README's two commands, in a shallow clone and with Homebrew's Redis.
  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - run: brew install redis
      - name: Start the server, and make the first call
        shell: bash
        timeout-minutes: 10
        run: |
          go run ./cmd/cellserver &
          until [[ $(redis-cli PING 2>/dev/null) == PONG ]]; do
            kill -0 $!
            sleep 1
          done
          redis-cli CL.THROTTLE user123 15 30 60 | xargs | diff - <(echo 0 16 15 -1 2)
          redis-cli SHUTDOWN
          wait $!
      - run: go test ./...
