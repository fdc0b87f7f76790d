/** test/interop/collector.interop.ts runs the same scenario through a collector. */
import test from "ava";
import { checkAlerts } from "../../support/monitoring/alert-scenario.ts";
import { Prometheus } from "../../support/monitoring/prometheus.ts";

test.skipIf(Prometheus.missing)("scraped masters raise alerts for a slow failover and a lost quorum, and for no planned change", (t) =>
  checkAlerts(t),
);
