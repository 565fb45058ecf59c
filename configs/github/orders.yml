# Copy this to .github/workflows/. It runs orders.yaml, in the root of your repository.
name: orders
on:
  schedule:
    - cron: "30 1 * * *"   # UTC
  workflow_dispatch:
    inputs:
      key:
        description: The day to export, as YYYY-MM-DD. The default is every missing day of the last week.
permissions:
  contents: read
concurrency: orders
jobs:
  export:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", cache: false}
      # Replace latest with a commit that you have tested. For the full build, remove -tags slim.
      - name: Install clinkctl
        run: go install -tags slim github.com/clinkctl/clinkctl/cmd/clinkctl@latest
      - name: Export
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          AWS_REGION: ${{ secrets.AWS_REGION }}
          AWS_ENDPOINT_URL: ${{ secrets.AWS_ENDPOINT_URL }}
          KEY: ${{ inputs.key }}
        run: |
          week='{date-7}..{date-1}'
          for delay in 0 60 300 900; do
            sleep $delay
            code=0
            clinkctl run orders.yaml --keys "${KEY:-$week}" --wait 10m --progress lines || code=$?
            case $code in 0 | 4 | 64 | 65) break ;; esac   # done, or retrying cannot help
          done
          exit "$code"
