name: Landing

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: landing-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  landing:
    uses: ./.github/workflows/run.yml
