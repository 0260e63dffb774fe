#!/bin/sh
# Starts nothing: a node that has run alone cannot join a cluster, and a cluster is restarted node by node.
set -e
# The directory does not belong to the package, so that removing the package keeps it.
[ -d /var/lib/firn ] || install -d -o firn -g firn -m 0750 /var/lib/firn
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl --quiet is-active firn.service; then
    echo "The old version of firn keeps running until you run: systemctl restart firn"
    exit 0
  fi
fi
echo "To start firn, edit /etc/firn/server.properties, then: systemctl enable --now firn"
