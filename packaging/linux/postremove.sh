#!/bin/sh
# Keeps the data, and the user that owns it.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
