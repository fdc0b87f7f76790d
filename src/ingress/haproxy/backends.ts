/** The backends of HAProxy's configuration: how requests and connections reach instances. */
import { isLastResort, type Plan, type PlannedBackend, slotBackend, tcpBackend, tlsBackend } from "../plan.ts";
import type { IngressSettings } from "../settings.ts";
import { tcpShareRules } from "./connection-shares.ts";
import { portRules, STICKY_RULE } from "./feature-rules.ts";
import { frontend } from "./frontends.ts";
import { PASSIVE_CHECK } from "./passive-check.ts";
import { PASS_ON_CANCELLATION } from "./second-step.ts";
import { upgradeRule } from "./upgrades.ts";

/** Servers that are added at run time ignore `default-server`, so each has its own options. */
export function serverOptions(server: string, { isH2c }: PlannedBackend): string {
  return `${isLastResort(server) ? "backup" : PASSIVE_CHECK}${isH2c ? " proto h2" : ""}`;
}

export function* pools({ backends, slotCount, slots, ports, tcpPorts, hasPassthrough }: Plan, settings: IngressSettings): Generator<string> {
  const backend = (name: string): string[] => [
    `backend ${name}`,
    ...Array.from(
      backends.get(name)?.servers ?? [],
      ([server, address]) => `  server ${server} ${address} ${serverOptions(server, backends.get(name)!)}`,
    ),
  ];
  for (const port of tcpPorts) {
    yield* [
      frontend(port, ports.size, settings),
      "  mode tcp",
      ...portRules(port),
      tcpShareRules(`str(${tcpBackend(port)})`, settings),
      "  no option idle-close-on-response",
      `  default_backend ${tcpBackend(port)}`,
    ];
    yield* [...backend(tcpBackend(port)), "  mode tcp"];
  }
  for (let slot = 0; slot < slotCount; slot++)
    yield* [...backend(slotBackend(slot)), "  option http-server-close", PASS_ON_CANCELLATION, STICKY_RULE, upgradeRule(slotBackend(slot))];
  for (let slot = 0; hasPassthrough && slot < slotCount; slot++) {
    if (slot >= slots.size || backends.has(tlsBackend(slot))) yield* [...backend(tlsBackend(slot)), "  mode tcp"];
  }
}
