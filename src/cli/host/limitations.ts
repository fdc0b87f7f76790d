/** The end of the output of `setup` and `join`: what the host cannot do, and which rules its firewall needs. */
import { checkFirewall } from "../diagnostics/firewall-checks.ts";
import { missingAbilities, missingProtection, readAbilityFacts } from "../diagnostics/host-abilities.ts";
import { readControllers } from "../diagnostics/host-facts.ts";
import { readLocalDaemons } from "../diagnostics/local-daemons.ts";
import type { Host } from "./host.ts";
import { protectionObstacles } from "./protection-obstacles.ts";

/** Returns no lines if the host can do everything. */
export async function limitations({ paths, record }: Host): Promise<string[]> {
  if (!record.daemons.includes("agent")) return [];
  const { agent } = await readLocalDaemons({ agentConfig: paths.config("agent"), masterConfig: undefined });
  if (agent === undefined) return [];
  const hasControlGroups = agent.cgroups !== "off" && (await readControllers()).controllers.includes("memory");
  const missing = missingAbilities(await readAbilityFacts(agent, record.address, hasControlGroups));
  // On the first host, setup has explained its choice. A host that joins may need these later.
  if (record.role !== "first" && paths.root === "/") missing.push(...missingProtection(await protectionObstacles(paths)));
  if (record.role !== "agent" && !record.daemons.includes("ingress"))
    missing.push("serve routes, because it has no ingress. See mesarch host add-ingress.");
  const warnings = (await checkFirewall(agent, paths)).filter(({ status }) => status === "warning");
  return [
    ...(missing.length === 0 ? [] : ["This host cannot:", ...missing.map((text) => `  - ${text}`)]),
    ...warnings.flatMap(({ message, remedy, commands = [] }) => [`warning: ${message}. ${remedy}`, ...commands.map((command) => `  ${command}`)]),
  ];
}
