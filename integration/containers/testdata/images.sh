#!/bin/bash
# images.sh DIR imports stand-ins for the images of Go, versitygw and SeaweedFS. Prometheus and Grafana get none.
set -euo pipefail
root=$1 checkout=$(dirname "$0")/../../..

# stand_in NAME PROGRAMS CHANGE... imports programs and their libraries under the full name that firn's files use.
stand_in() {
	local image program library
	image=$(grep -ohE "[a-z./]+/$1:\S+" "$checkout"/{Dockerfile,docker-compose.yml})
	mkdir -p "$root"/{bin,tmp,data,etc/ssl/certs}
	cp --parents /etc/ssl/certs/ca-certificates.crt "$root"
	for program in $2; do
		program=$(type -P "$program")
		cp "$program" "$root/bin"
		for library in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do
			cp --parents --dereference --no-clobber "$library" "$root"
		done
	done
	shift 2
	tar -C "$root" -c . | docker import --change 'ENV PATH=/usr/local/go/bin:/bin' "${@/#/--change=}" - "$image"
	rm -r "$root"
}

stand_in golang 'bash cat chmod chown cp curl cut dirname grep hostname install ldd ln ls mkdir sed sh sleep true' \
	'ENV GO_STAND_IN=1 GOPATH=/go GOCACHE=/go/cache GOPROXY=file:///go/pkg/mod/cache/download GOSUMDB=off'
stand_in versitygw "wget $FIRN_VERSITYGW" 'ENTRYPOINT ["versitygw"]'
# SeaweedFS's image adds the directory and the volume limits in its entry point.
stand_in seaweedfs "sh wget $FIRN_WEED" \
	'ENTRYPOINT ["sh", "-c", "exec weed $0 -dir=/data -volume.max=0 -master.volumeSizeLimitMB=1024 $*"]'
