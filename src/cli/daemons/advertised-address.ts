/** The address that an agent or an ingress advertises. It follows the host's address, unless the operator has given one. */
import { ownIp } from "../../agent/assembly/own-machine.ts";
import { isAnyAddress } from "../../core/model/network/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { nextTick } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { currentAddress, isNeighbourAddress } from "../../util/net/host-address.ts";
import { advertisedHost } from "../../util/net/own-address.ts";

const CHECK_INTERVAL_MS = 3_000;

interface AddressConfig {
  readonly ip: string;
  readonly advertiseHost: string | undefined;
  readonly detectedAddress: string | undefined;
  readonly masters: readonly string[];
}

export interface AdvertisedAddress {
  readonly current: string;
  /** Resolves with true when `current` has changed, and with false when the signal fires. */
  nextChange(signal: AbortSignal): Promise<boolean>;
}

export async function advertisedAddress(
  config: AddressConfig,
  log: Pick<Logger, "info" | "warn">,
  clock: Clock = systemClock,
  detect: typeof currentAddress = currentAddress,
): Promise<AdvertisedAddress> {
  const isGiven = config.advertiseHost !== undefined || !isAnyAddress(config.ip);
  const initial = (isGiven ? undefined : config.detectedAddress) ?? advertisedHost(config);
  let current = initial;
  if (isGiven && isNeighbourAddress(initial)) log.warn("this host does not have the advertised address", { address: initial });

  async function refresh(): Promise<boolean> {
    // The detection fails if the process has no free descriptor. The next check repeats it.
    const found = isGiven ? undefined : await detect(initial, config.masters).catch(() => undefined);
    if (found === undefined || found === current) return false;
    log.info("this host's address has changed", { from: current, to: found });
    current = found;
    return true;
  }

  await refresh();
  return {
    get current() {
      return current;
    },
    async nextChange(signal) {
      for (;;) {
        await nextTick(CHECK_INTERVAL_MS, signal, clock).catch(() => {});
        if (signal.aborted) return false;
        if (await refresh()) return true;
      }
    },
  };
}

/** For a given address: resolves with true when the host has exchanged the address behind it for another, and with false when the signal fires. */
export async function ownAddressChange(advertised: string, masters: readonly string[], signal: AbortSignal): Promise<boolean> {
  const initial = await ownIp(advertised);
  const hasChanged = async (): Promise<boolean> => ![undefined, initial].includes(await currentAddress(initial, masters));
  for (;;) {
    await nextTick(CHECK_INTERVAL_MS, signal).catch(() => {});
    if (signal.aborted) return false;
    if (await hasChanged().catch(() => false)) return true;
  }
}
