# MinIO for docker-compose.yml, built from its source, which is under the GNU AGPL v3.
FROM docker.io/library/golang:1.27.5 AS build
RUN CGO_ENABLED=0 GOBIN=/image go install -trimpath -ldflags "-s -w" \
 github.com/minio/minio@v0.0.0-20260212201848-7aac2a2c5b7c

# Go's image is already here, and has curl for the health check. MinIO runs as root, who owns the volumes that MinIO's
# own image has written.
FROM docker.io/library/golang:1.27.5
COPY --from=build /image/minio /usr/bin/minio
ENV MINIO_UPDATE=off
ENTRYPOINT ["/usr/bin/minio"]
