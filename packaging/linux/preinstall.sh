#!/bin/sh
# Files of the package belong to the group, so it must exist before they do.
set -e
getent group firn >/dev/null || groupadd --system firn
getent passwd firn >/dev/null ||
  useradd --system --gid firn --home-dir /var/lib/firn --no-create-home --shell /usr/sbin/nologin firn
