/**
 * Decides which instances and hosts the span of a request names.
 *
 *     the request                                      names these lost hosts of its service
 *     got its response at the first attempt            none
 *     failed or was retried, and each attempt is known those of its attempts
 *     had attempts that HAProxy does not report        all
 *     found no instance                                all
 */
import type { Backend, LostHost } from "../../frameworks/routing/table.ts";
import type { InstanceDirectory } from "./directory.ts";

export const NORMAL_END = "--";
/** HAProxy could not connect. Without a server, it had none to try. */
const NO_CONNECTION = "SC";

/** All attempts of a request, from all of HAProxy's lines. Instances are given as address:port. */
export interface Outcome {
  readonly service: string | undefined;
  readonly startTime: number;
  readonly instance: string | undefined;
  readonly failedInstance: string | undefined;
  readonly retries: number;
  readonly state: string;
  /** The frontend that chose the instance has sent no line. */
  readonly isIncomplete: boolean;
}

export interface Cause {
  readonly last?: Backend | undefined;
  readonly first?: Backend | undefined;
  readonly hadNoInstance: boolean;
  readonly lostHosts: readonly LostHost[];
}

export function causeOf(outcome: Outcome, directory: Pick<InstanceDirectory, "backend" | "lostHosts">): Cause {
  const { service, startTime, instance, failedInstance, retries, state, isIncomplete } = outcome;
  if (service === undefined) return { hadNoInstance: false, lostHosts: [] };
  const [last, first] = [instance, failedInstance].map((address) => (address === undefined ? undefined : directory.backend(service, address)));
  const hadNoInstance = instance === undefined && state === NO_CONNECTION && !isIncomplete;
  if (retries === 0 && state === NORMAL_END) return { last, hadNoInstance, lostHosts: [] };
  const areAttemptsKnown = !hadNoInstance && !isIncomplete && retries <= (failedInstance === undefined ? 0 : 1);
  const isInvolved = ({ host }: LostHost): boolean => !areAttemptsKnown || host === last?.host || host === first?.host;
  return { last, first, hadNoInstance, lostHosts: directory.lostHosts(service, startTime).filter(isInvolved) };
}

/** Continues the message of a failed span. Example: `; the service had no ready instance; lost hosts: h2`. */
export function describeCause({ last, hadNoInstance, lostHosts }: Cause): string {
  const parts = [
    hadNoInstance && "the service had no ready instance",
    last?.host !== undefined && `the last attempt went to ${last.host}`,
    lostHosts.length > 0 && `lost hosts: ${lostHosts.map(({ host }) => host).join(", ")}`,
  ];
  return parts.map((part) => (part === false ? "" : `; ${part}`)).join("");
}
