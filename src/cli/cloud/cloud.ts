/** Completes a daemon's configuration from its cloud's instance metadata, and watches for preemption notices. */
import { isAnyAddress } from "../../core/model/network/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { delay, repeat } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { CloudConfig } from "../config/cloud-options.ts";
import { AWS_METADATA_URL, AwsProvider } from "./aws.ts";
import { GCE_METADATA_URL, GceProvider } from "./gce.ts";
import { MetadataError } from "../../util/net/metadata-request.ts";
import type { CloudProvider, Instance } from "./provider.ts";

/** The pauses between the attempts at startup. The network may still be coming up. */
const RETRY_MS: readonly number[] = [250, 500, 1_000, 2_000, 4_000];

export interface CloudContext {
  readonly log: Pick<Logger, "info" | "warn">;
  readonly signal: AbortSignal;
  readonly clock?: Clock;
}

interface HostConfig extends CloudConfig {
  readonly ip: string;
  readonly advertiseHost: string | undefined;
  readonly domain: string | undefined;
  /** Only agents have attributes. */
  readonly attributes?: string;
}

export function providerOf({
  cloud,
  cloudMetadataUrl: url,
  preemptionNotice,
}: CloudConfig & { readonly preemptionNotice?: number }): CloudProvider | undefined {
  if (cloud === undefined) return undefined;
  return cloud === "aws" ? new AwsProvider(url ?? AWS_METADATA_URL) : new GceProvider(url ?? GCE_METADATA_URL, preemptionNotice);
}

/** Sends no request unless `cloud` is set. Rejects if the metadata cannot be read, because tasks would be placed in the wrong zone. */
export async function withInstanceMetadata<C extends HostConfig>(config: C, context: CloudContext): Promise<C> {
  const provider = providerOf(config);
  if (provider === undefined) return config;
  const instance = await readInstance(provider, context);
  context.log.info("read the instance metadata", { cloud: config.cloud, ...instance });
  return applyInstance(config, instance);
}

/** Whatever the operator has configured takes precedence. */
export function applyInstance<C extends HostConfig>(config: C, { region, zone, type, address, preemptible }: Instance): C {
  const given = (config.attributes ?? "").split(";").filter((attribute) => attribute !== "");
  const detected = Object.entries({ cloud: config.cloud, instance_type: type, preemptible })
    .filter(([name]) => !given.some((attribute) => attribute.startsWith(`${name}:`)))
    .map(([name, value]) => `${name}:${value}`);
  return {
    ...config,
    domain: config.domain ?? `${region}/${zone}`,
    advertiseHost: config.advertiseHost ?? (isAnyAddress(config.ip) ? address : undefined),
    ...(config.attributes !== undefined && { attributes: [...given, ...detected].join(";") }),
  };
}

export async function readInstance(provider: CloudProvider, { signal, clock = systemClock }: Omit<CloudContext, "log">): Promise<Instance> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await provider.instance(signal);
    } catch (error) {
      if (!(error instanceof MetadataError)) throw error;
      const pause = error.isTransient ? RETRY_MS[attempt] : undefined;
      if (pause === undefined) {
        throw new MesarchError(error.isTransient ? "unavailable" : "invalid", `the instance metadata cannot be read: ${error.message}`, {
          remedy: "Check --cloud and --cloud-metadata-url, and that this host may reach its metadata service. Or omit --cloud, and set --domain.",
        });
      }
      await delay(pause, signal, clock);
    }
  }
}

/** Calls `onChange` with the first result, and then whenever a notice appears or is withdrawn. Resolves when the signal fires. */
export async function watchPreemption(
  provider: CloudProvider,
  onChange: (remainingMs: number | undefined) => void,
  { log, signal, clock = systemClock }: CloudContext,
): Promise<void> {
  let [hasNotice, isFailing]: [boolean | undefined, boolean] = [undefined, false];
  await repeat(signal, clock, async () => {
    try {
      const remainingMs = await provider.preemption(signal);
      if (isFailing) log.info("preemption notices can be read again");
      isFailing = false;
      if (hasNotice !== (remainingMs !== undefined)) {
        hasNotice = remainingMs !== undefined;
        if (hasNotice) log.warn("the cloud is about to stop this host: draining this agent", { remainingMs });
        onChange(remainingMs);
      }
    } catch (error) {
      if (!isFailing && !signal.aborted) log.warn("cannot read preemption notices from the instance metadata", { error });
      isFailing = true;
    }
    return provider.pollMs;
  });
}
