# An image with one node. Build it in the top directory of the source:
#
#	docker build -f internal/packages/Dockerfile --build-arg COMMIT=$(git rev-parse --short=12 HEAD) -t doozerd .
#
# doozerd is made to be process 1: it handles signals, and reaps what "docker exec" leaves behind.

FROM golang:1.27.3 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG COMMIT
RUN make build && internal/packages/licences >/copyright && mkdir /empty

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/bin/ /usr/bin/
COPY --from=build /copyright /usr/share/doc/doozerd/
# A new volume gets the owner of the directory on which it is mounted.
COPY --from=build --chown=65532:65532 /empty /var/lib/doozer
USER 65532:65532
EXPOSE 8046 8000
ENTRYPOINT ["/usr/bin/doozerd"]
