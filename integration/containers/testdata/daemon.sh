#!/bin/bash
# daemon.sh DIR COMMAND... runs a command beside a private Docker daemon that keeps its files in DIR.
# It must be the first process of new network, mount and PID namespaces, so that nothing outlives it.
set -euo pipefail
[[ $$ == 1 ]] || { echo "daemon.sh needs its own namespaces" >&2; exit 2; }
dir=$1 here=$(dirname "$0")
shift

ip link set lo up
echo 'nameserver 127.0.0.1' >"$dir/resolv.conf"
mount --bind "$dir/resolv.conf" /etc/resolv.conf
mount -t tmpfs none /run # hides the sockets of the machine's own daemons
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!DOCKER_@}" "${!COMPOSE_@}" "${!AWS_@}"
unset MINIO_IMAGE SEED_DIR {BROKER,CONSOLE,REGISTRY}{,_2,_3}_PORT {STORE,STORE_CONSOLE,PROMETHEUS,GRAFANA}_PORT

mkdir -p "$dir"/{bin,client/cli-plugins}
ln -s /usr/bin/docker "$dir/bin/docker" # Debian's client, which matches the daemon
ln -s "$FIRN_COMPOSE" "$dir/client/cli-plugins/docker-compose"
ln -s "$FIRN_BIN" "$dir/bin/firn"

# A build cannot mount the machine's directories. This runtime adds Go's toolchain and caches to containers of the
# stand-in for Go's image, so that they download nothing and compile only what has changed.
mounts=$(printf '{"type":"bind","source":"%s","destination":"%s","options":["rbind","%s"]},' \
	"$(go env GOROOT)" /usr/local/go ro "$(go env GOMODCACHE)" /go/pkg/mod ro "$(go env GOCACHE)" /go/cache rw)
cat >"$dir/bin/runc" <<END
#!/bin/sh
for word; do
	if [ "\$previous" = --bundle ]; then sed -i '/GO_STAND_IN/s|"mounts":\[|&$mounts|' "\$word/config.json"; fi
	previous=\$word
done
exec $(type -P runc) "\$@"
END
chmod +x "$dir/bin/runc"

export PATH=$dir/bin:$PATH DOCKER_HOST=unix:///run/firn-test.sock DOCKER_CONFIG=$dir/client
export AWS_EC2_METADATA_DISABLED=true
echo "{\"deprecated-key-path\": \"$dir/key.json\"}" >"$dir/daemon.json"
dockerd --config-file "$dir/daemon.json" --host $DOCKER_HOST --data-root "$dir/data" --dns 127.0.0.1 &>"$dir/log" &
daemon=$!
trap 'kill $daemon; wait $daemon' EXIT
until docker version &>/dev/null; do
	kill -0 $daemon && ((SECONDS < 120)) || { cat "$dir/log"; exit 1; }
	sleep 0.5
done
bash "$here/images.sh" "$dir/image"
"$@"
