#!/bin/bash
# assemble.sh ROOT fills ROOT with what the Kafka modules of Testcontainers expect in an image. The Dockerfile runs it.
set -euo pipefail
root=$1 here=$(dirname "$0")
confluent=$root/etc/confluent/docker
mkdir -p "$root"/{bin,usr/sbin,etc/kafka/docker} "$confluent"

for name in bash cat cut grep hostname ls sed sleep true; do
	program=$(type -P $name)
	cp "$program" "$root/bin"
	for library in $(ldd "$program" | grep -o '/[^ ]*'); do
		cp --parents --dereference "$library" "$root"
	done
done
ln -s bash "$root/bin/sh"
ln -s /firn "$root/bin/firn"

for script in "$root/etc/kafka/docker/run" "$confluent"/{run,launch}; do
	install "$here/launch.sh" "$script"
done
install "$here/bash-config.sh" "$confluent/bash-config"

# firn needs neither ZooKeeper nor the command for formatting storage that the modules append to configure.
ln -s true "$root/bin/zookeeper-server-start"
printf '#!/bin/sh\nexit 0\n' >"$confluent/configure"
chmod +x "$confluent/configure"
chown -R 65532:65532 "$confluent"
