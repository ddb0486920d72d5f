# Each night the parts of the release check, and on Saturdays the weekly ones.
name: scheduled
on:
  schedule:
    - cron: 17 1 * * *
    - cron: 17 5 * * 6
  workflow_dispatch:
    inputs:
      parts:
        type: choice
        options: [all, weekly]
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
          PARTS: ${{ inputs.parts || (github.event.schedule == '17 5 * * 6' && 'weekly' || 'all') }}
        run: |
          parts=$(.ci/run github-jobs "$PARTS")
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
