#!/bin/sh
# Prints the file at a URL, unless its ETag is the job's bookmark.
#
#   from-http.sh URL [CURL_OPTION...]
set -eu

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM

fail() {
  echo "from-http.sh: $1" >&2
  exit 1
}

# header NAME prints a header of the last response, which follows any redirects.
header() {
  tr -d '\r' <"$work/headers" | awk -v name="$1:" '
    /^HTTP\// { value = "" }
    index(tolower($0), name) == 1 { value = substr($0, length(name) + 1) }
    END { sub(/^[ \t]+/, "", value); print value }'
}

# curl leaves out a header without a value, as in the first run. It gives up after a silent minute.
response=$(curl --fail --silent --show-error --location --globoff --speed-limit 1 --speed-time 60 \
  --header "If-None-Match: $CLINKCTL_VAR_BOOKMARK" --dump-header "$work/headers" --output "$work/body" \
  --write-out '%{http_code} %{http_version}' "$@")
status=${response% *}
version=${response#* }

[ "$status" != 304 ] || exit 0
[ "$status" = 200 ] || fail "the server answered with status $status"

etag=$(header etag)
[ -n "$etag" ] || fail "the server sends no ETag; export the output of curl --fail with a --key instead"
[ "$etag" != "$CLINKCTL_VAR_BOOKMARK" ] || exit 0 # some servers ignore If-None-Match

# In HTTP/1, a body without a length or chunks ends with the connection, even if that breaks.
if [ "${version%.*}" = 1 ] && [ -z "$(header content-length)$(header transfer-encoding)" ]; then
  fail "the server sends no length, so an incomplete download would go unnoticed"
fi

cat "$work/body"
printf '%s\n' "$etag" >"$CLINKCTL_VAR_BOOKMARK_FILE"
