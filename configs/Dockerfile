# An image with clinkctl and the jobs in configs/. Build it from the root of the repository:
#
#   docker build -f configs/Dockerfile -t registry.example.com/clinkctl:1 .
FROM golang:1.26 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /clinkctl ./cmd/clinkctl

FROM alpine:3
RUN apk add --no-cache ca-certificates && adduser -D -u 10001 etl
COPY --from=build /clinkctl /usr/local/bin/clinkctl
COPY --chown=etl configs /srv/clinkctl/configs
WORKDIR /srv/clinkctl
USER 10001
ENTRYPOINT ["clinkctl"]
