#!/bin/sh
# dpkg says "remove" and rpm "0" when no other version takes the place of this one.
set -e
case "$1" in
remove | 0)
  if [ -d /run/systemd/system ]; then systemctl stop firn.service; fi
  if command -v systemctl >/dev/null; then systemctl --quiet disable firn.service || true; fi
  ;;
esac
