name: nightly
on:
  schedule:
    - cron: 17 1 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        env:
          DMQ_RUNNER_WITH_CGROUPS_V1: ${{ vars.DMQ_RUNNER_WITH_CGROUPS_V1 }}
          DMQ_RUNNER_WITH_LARGE_DISK: ${{ vars.DMQ_RUNNER_WITH_LARGE_DISK }}
        run: |
          parts=$(.ci/run second-stage)
          echo "parts=$parts" >>"$GITHUB_OUTPUT"
  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/parts.yml
    with:
      parts: ${{ matrix.part }}
      runner: ${{ matrix.runner }}
