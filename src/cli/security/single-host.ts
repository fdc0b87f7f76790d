/** Keeps a daemon that listens on loopback by default out of a cluster that has other hosts, because they could not reach it. */
import { hostOf, isAnyAddress } from "../../core/model/network/host-port.ts";
import { anySignal, delay } from "../../util/async/abort.ts";
import { ownAddressesOf } from "../../util/net/host-address.ts";
import type { DaemonSignals } from "../io.ts";
import type { Exposed } from "./daemon-exposure.ts";
import { type DaemonKind, exposureError, isLoopbackHost } from "./exposure.ts";

const RETRY_MS = 1_000;

/** Returns the addresses of the cluster's daemons. Rejects while they cannot be read. */
export type ReadAddresses = (signal: AbortSignal) => Promise<readonly string[]>;

type Signals = Omit<DaemonSignals, typeof Symbol.dispose>;

export interface SingleHostCheck {
  readonly daemon: DaemonKind;
  readonly config: Pick<Exposed, "isLoopbackImplied">;
  readonly read: ReadAddresses;
}

/**
 * Runs the daemon, unless the cluster has another host. Daemons may start in any order, so this one also starts if the cluster's state
 * cannot be read yet. It is then stopped as soon as that state shows another host.
 */
export async function runOnSingleHost(check: SingleHostCheck, signals: Signals, run: (signals: Signals) => Promise<void>): Promise<void> {
  const { daemon, config, read } = check;
  if (!config.isLoopbackImplied) return run(signals);
  const ended = new AbortController();
  using stop = anySignal([signals.signal, ended.signal]);
  const tryRead = (): Promise<readonly string[] | undefined> => read(stop.signal).catch(() => undefined);
  const first = await tryRead();
  if (first !== undefined) {
    await refuseOtherHosts(daemon, first);
    return run(signals);
  }
  const checkLater = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      await delay(RETRY_MS, stop.signal).catch(() => {});
      const addresses = stop.signal.aborted ? undefined : await tryRead();
      if (addresses !== undefined) return refuseOtherHosts(daemon, addresses);
    }
  };
  const checked = checkLater();
  checked.catch(() => ended.abort());
  try {
    await run({ ...signals, signal: stop.signal });
  } finally {
    ended.abort();
    await checked;
  }
}

export async function refuseOtherHosts(daemon: DaemonKind, addresses: readonly string[]): Promise<void> {
  for (const host of new Set(addresses.map(hostOf))) {
    if (isLoopbackHost(host) || isAnyAddress(host) || (await ownAddressesOf(host)).length > 0) continue;
    throw exposureError(daemon, `its cluster includes the host ${host}`);
  }
}
