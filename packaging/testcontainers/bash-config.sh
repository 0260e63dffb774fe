# The Go module's script sources this file and later calls launch. Unless firn replaces that shell, it gets no SIGTERM,
# and stopping the container takes ten seconds. POSIX mode does not allow such a function name.
if ! shopt -qo posix; then
	/etc/confluent/docker/launch() { exec /etc/confluent/docker/launch; }
fi
