#!/bin/sh
# The data stays, and so does the user to whom it belongs.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
