/** Connects the host's DNS forwarder to the masters, which list the DNS servers of the services framework. */
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import type { MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import { forwarderAddresses } from "../names/addresses.ts";
import { Forwarder } from "../names/forwarder.ts";
import type { Assembly } from "./assembly.ts";

export async function openForwarder({ options, paths, scope, clock, log }: Assembly): Promise<Forwarder> {
  const ports = options.info.resources.flatMap(({ name, ranges }) => (name === "ports" ? (ranges?.range ?? []) : []));
  const forwarder = await Forwarder.open({
    mode: options.serviceNames,
    paths,
    addresses: forwarderAddresses(paths.root),
    offersDnsPort: ports.some(({ begin, end }) => Number(begin) <= 53 && Number(end) >= 53),
    clock,
    signal: scope.signal,
    onProblem: (error) => log.warn("the names of services do not resolve everywhere on this host", { error }),
    onUpdate: (error) => {
      if (error === undefined) log.info("restarted Unbound, because its program or a library was updated");
      else log.warn("the updated Unbound does not start", { error });
    },
  });
  scope.run(() => forwarder.maintain());
  return forwarder;
}

/** Passes the messages of this cluster's masters to the forwarder, too. `clusterId` is empty before the agent has joined. */
export function withForwarder(dialer: MasterDialer, forwarder: Forwarder, clusterId: () => string): MasterDialer {
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: (address, onBatch, signal) => {
      const receive = (batch: MasterBatch): void => {
        if (["", batch.clusterId].includes(clusterId())) for (const message of batch.messages) forwarder.receive(message);
        onBatch(batch);
      };
      return dialer.dial(address, receive, signal);
    },
  };
}
