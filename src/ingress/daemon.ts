/** The loops of the ingress daemon. */
import { MAX_FAILURE_LENGTH } from "../core/model/problems/telemetry.ts";
import { type FollowerOptions, followRoutingTable } from "../frameworks/routing/follower.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { repeat } from "../util/async/abort.ts";
import { systemClock } from "../util/async/clock.ts";
import { ownAddresses } from "../util/net/own-address.ts";
import { answerInquiries } from "./failures/answer-inquiries.ts";
import { FailureLog } from "./failures/failure-log.ts";
import type { HostWatcher } from "./host-facts.ts";
import type { Ingress } from "./ingress.ts";
import { observeIngress } from "./metrics.ts";
import { servePasswords } from "./passwords/server.ts";
import { keepsConnections, probe } from "./probe.ts";
import { NOT_READY, Readiness } from "./readiness.ts";
import { ServiceReach } from "./service-reach.ts";
import type { ClusterRanges } from "./spans/cluster-ranges.ts";
import { followSpans } from "./spans/follow.ts";
import { reportTraffic } from "./traffic-reporter.ts";
import { WriteReuse } from "./write-reuse.ts";

const MAINTAIN_MS = 500;
const SAVE_MS = 1_000;
const BUSY_CHECK_MS = 2_000;
const HOST_CHECK_MS = 3_000;
const RANGES_MS = 1_000;
const READY_CHECK_MS = 3_000;
const NOT_READY_CHECK_MS = 500;
const REACH_CHECK_MS = 8_000;
const WARN_EVERY_MS = 60_000;

/** Resolves after the signal has fired. HAProxy keeps running. */
export async function serveIngress(
  ingress: Ingress,
  host: HostWatcher,
  ranges: ClusterRanges,
  client: FollowerOptions["client"],
  telemetry: Telemetry,
  signal: AbortSignal,
): Promise<void> {
  const { log, instruments } = telemetry;
  let confirmedAt = performance.now();
  observeIngress(instruments, ingress);
  instruments.ingressTableAge.observe((report) => report((performance.now() - confirmedAt) / 1_000));
  const onUpdateError = throttled((error) => log.warn("the routing table is not being updated; the last one stays in effect", { error }));
  const onMaintainError = throttled((error) => log.warn("HAProxy cannot be controlled", { error }));
  const onSaveError = throttled((error) => log.warn("the routing table cannot be saved", { error }));
  const onHostError = throttled((error) => log.warn("the state of this host cannot be saved", { error }));
  const onReportError = (error: unknown): void => log.debug("cannot report the traffic of services", { error });
  const onInquiryError = (error: unknown): void => log.debug("cannot answer questions about failed requests", { error });
  const onPasswordError = throttled((error) => log.warn("hashed passwords cannot be checked", { error }));
  const onDropped = throttled(() => log.warn("too many requests are traced, so some of their spans are dropped; lower trace-requests"));
  const listen = (): Promise<AsyncDisposable | void> => servePasswords(ingress.directory, () => ingress.table).catch(onPasswordError);
  await using servers = new AsyncDisposableStack();
  let passwords = servers.use((await listen()) ?? undefined);
  const writeReuse = new WriteReuse(ingress, keepsConnections);
  const reach = new ServiceReach(probe);
  const failures = new FailureLog(Date.now());
  await Promise.all([
    followRoutingTable({
      client,
      signal,
      apply: (table, position) => ingress.apply(table, position),
      status: () => ({
        ...ingress.status(),
        unreached: reach.unreached,
        saved: ingress.savedPosition,
        telemetryFailure: telemetry.exportFailure()?.slice(0, MAX_FAILURE_LENGTH).toWellFormed(),
      }),
      onCurrent: () => void (confirmedAt = performance.now()),
      onError: onUpdateError,
    }),
    repeat(signal, systemClock, async () => {
      do await ingress.maintain().catch(onMaintainError);
      while (ingress.hasMoreTurns && !signal.aborted);
      return MAINTAIN_MS;
    }),
    repeat(signal, systemClock, async () => {
      await ingress.save().catch(onSaveError);
      return SAVE_MS;
    }),
    repeat(signal, systemClock, async () => {
      // On a full disk, the socket cannot be created.
      passwords ??= servers.use((await listen()) ?? undefined);
      await host.refresh(signal).catch(onHostError);
      return HOST_CHECK_MS;
    }),
    repeat(signal, systemClock, async () => {
      await writeReuse.check(performance.now()).catch(onMaintainError);
      return BUSY_CHECK_MS;
    }),
    repeat(signal, systemClock, async () => {
      if (ingress.table !== undefined) await reach.check(ingress.table);
      return REACH_CHECK_MS;
    }),
    updateReadiness(ingress, host, signal, onMaintainError),
    reportTraffic({ ingress, failures, client, clock: systemClock, onError: onReportError }, signal),
    ingress.tracesRequests ? followRanges(ingress, host, ranges, signal, onMaintainError) : undefined,
    followSpans({ ingress, telemetry, failures, onDropped }, signal),
    answerInquiries({ ingress, failures, client, clock: systemClock, onError: onInquiryError }, signal),
  ]);
  await ingress.save().catch(onSaveError);
}

async function updateReadiness(ingress: Ingress, host: HostWatcher, signal: AbortSignal, onError: (error: unknown) => void): Promise<void> {
  const readiness = new Readiness(probe);
  const check = () =>
    readiness.check({ table: ingress.table, host: host.facts, ownAddresses: ownAddresses(), mastersRespond: host.mastersRespond }, signal);
  await repeat(signal, systemClock, async () => {
    try {
      let reason = await check();
      // The table may have changed during the probes.
      if (reason === NOT_READY.unreachable && ingress.isReady) reason = await check();
      // An adopted HAProxy keeps its readiness if the saved table is missing.
      if (reason !== NOT_READY.unchecked) await ingress.setReadiness(reason);
    } catch (error) {
      if (!signal.aborted) onError(error);
    }
    return ingress.isReady ? READY_CHECK_MS : NOT_READY_CHECK_MS;
  });
}

async function followRanges(
  ingress: Ingress,
  host: HostWatcher,
  ranges: ClusterRanges,
  signal: AbortSignal,
  onError: (error: unknown) => void,
): Promise<void> {
  await Promise.all([
    repeat(signal, systemClock, async () => {
      // The follower of the table reports an outage of the masters.
      await ranges.refresh(performance.now(), signal).catch(() => {});
      return HOST_CHECK_MS;
    }),
    repeat(signal, systemClock, async () => {
      await ingress.setTraceRanges(ranges.list(host.facts.range)).catch(onError);
      return RANGES_MS;
    }),
  ]);
}

function throttled(warn: (error: unknown) => void): (error?: unknown) => void {
  let warnedAt = -Infinity;
  return (error) => {
    if (performance.now() - warnedAt < WARN_EVERY_MS) return;
    warnedAt = performance.now();
    warn(error);
  };
}
