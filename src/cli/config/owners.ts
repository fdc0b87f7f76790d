/** Which daemon each option belongs to: one file may serve several. */
import { agentOptions } from "./agent-options.ts";
import { kebab } from "./declare.ts";
import { masterOptions } from "./master-options.ts";

const namesOf = { master: Object.keys(masterOptions).map(kebab), agent: Object.keys(agentOptions).map(kebab) };

/** As they are written in files. */
export const optionsOfDaemons: readonly string[] = Object.values(namesOf).flat();

/** "master", "agent", or both; none for an option that there is not. */
export function ownersOf(name: string): string[] {
  return Object.entries(namesOf).flatMap(([daemon, names]) => (names.includes(name) ? [daemon] : []));
}
