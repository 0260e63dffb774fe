# A static firn and nothing else: no shell, no package manager, no root. docker build -t firn .
FROM docker.io/library/golang:1.27.5 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN mkdir -p /image/usr/local/bin && ln -s /firn /image/usr/local/bin/firn
# What `firn version` says: --build-arg VERSION=1.2.3
ARG VERSION=
RUN CGO_ENABLED=0 go build -trimpath \
 -ldflags "-s -w -X github.com/firnlog/firn/internal/buildinfo.releaseVersion=${VERSION:+v$VERSION}" \
 -o /image/firn ./cmd/firn \
 && mkdir -p /image/var/lib/firn /image/var/lib/kafka/data /image/bitnami/kafka/data \
 /image/tmp/kraft-combined-logs /image/tmp/kafka-logs

FROM scratch AS minimal
# Certificates of the stores that are reached over TLS.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /image/firn /firn
# A link on the default PATH, for docker exec CONTAINER firn.
COPY --from=build /image/usr/local /usr/local
# A volume that is new takes its owner from the folder it covers.
COPY --from=build --chown=65532:65532 /image/var/lib/firn /var/lib/firn
# The data directories of Kafka's images. They are no VOLUME: firn uses one only if it is mounted or named.
COPY --from=build --chown=65532:65532 /image/var/lib/kafka /var/lib/kafka
COPY --from=build --chown=65532:65532 /image/bitnami /bitnami
COPY --from=build --chown=65532:65532 /image/tmp /tmp
USER 65532:65532
ENV FIRN_DATA_DIR=/var/lib/firn FIRN_IN_IMAGE=true
WORKDIR /var/lib/firn
VOLUME ["/var/lib/firn"]
HEALTHCHECK --interval=5s --timeout=5s --start-period=1m CMD ["/firn", "healthcheck"]
ENTRYPOINT ["/firn"]
CMD ["serve"]

FROM build AS shell
RUN bash packaging/testcontainers/assemble.sh /shell

# With a shell and Kafka's start scripts: docker build --target testcontainers -t firn-testcontainers:7.6.0 .
FROM minimal AS testcontainers
COPY --from=shell /shell /
ENTRYPOINT []
CMD ["/firn", "serve"]

# The last stage is the default target.
FROM minimal
