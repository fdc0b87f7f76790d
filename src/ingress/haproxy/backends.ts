/** The backends of HAProxy's configuration: how requests and connections reach instances. */
import { type Plan, slotBackend, tcpBackend } from "../plan.ts";
import type { IngressSettings } from "../settings.ts";
import { portRules, STICKY_RULE } from "./feature-rules.ts";
import { frontend } from "./frontends.ts";

export function* pools({ backends, slotCount, tcpPorts }: Plan, settings: IngressSettings): Generator<string> {
  const backend = (name: string): string[] => [
    `backend ${name}`,
    ...Array.from(
      backends.get(name)?.servers ?? [],
      ([server, address]) => `  server ${server} ${address}${backends.get(name)!.isH2c ? " proto h2" : ""}`,
    ),
  ];
  for (const port of tcpPorts) {
    yield* [
      frontend(port, settings),
      "  mode tcp",
      ...portRules(port),
      "  no option idle-close-on-response",
      `  default_backend ${tcpBackend(port)}`,
    ];
    yield* [...backend(tcpBackend(port)), "  mode tcp"];
  }
  for (let slot = 0; slot < slotCount; slot++) yield* [...backend(slotBackend(slot)), STICKY_RULE];
}
