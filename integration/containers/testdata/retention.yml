# Local segments are deleted within seconds instead of minutes, so that a replay must read from the store.
services:
  firn: &quick
    environment:
      FIRN_LOG_RETENTION_CHECK_INTERVAL_MS: "1000"
      FIRN_TIER_ROLL_MS: "2000"
  firn-1: *quick
  firn-2: *quick
  firn-3: *quick
