/** Which daemon each option belongs to: one file may serve several. */
import { agentOptions } from "./agent-options.ts";
import { cronOptions } from "./cron-options.ts";
import { kebab } from "./declare.ts";
import { ingressOptions } from "./ingress-options.ts";
import { masterOptions } from "./master-options.ts";
import { servicesOptions } from "./services-options.ts";

export const daemonOptions = { master: masterOptions, agent: agentOptions, services: servicesOptions, cron: cronOptions, ingress: ingressOptions };

const namesOf = Object.fromEntries(Object.entries(daemonOptions).map(([daemon, options]) => [daemon, Object.keys(options).map(kebab)]));

/** As they are written in files. */
export const optionsOfDaemons: readonly string[] = Object.values(namesOf).flat();

/** Returns the keys of `daemonOptions` that have this option; none if it is unknown. */
export function ownersOf(name: string): string[] {
  return Object.entries(namesOf).flatMap(([daemon, names]) => (names.includes(name) ? [daemon] : []));
}
