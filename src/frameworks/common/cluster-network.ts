import { NO_NETWORK_ATTRIBUTE } from "../../core/model/cluster-network.ts";
import type { AgentCondition, AgentTraits } from "../../sdk/index.ts";

/** Returns why a task on these networks cannot run on the agent, or undefined. */
export function networkRefusal(
  { attributes }: Pick<AgentTraits, "attributes">,
  networks: readonly { readonly name?: string | undefined }[] = [],
): string | undefined {
  const isMissing = networks.some(({ name }) => name === "cluster") && attributes.some(({ name }) => name === NO_NETWORK_ATTRIBUTE);
  return isMissing ? "it lacks the cluster network; see `mesarch network list`" : undefined;
}

/** The same rule for a claim. */
export function networkConditions(networks: readonly { readonly name?: string | undefined }[] = []): AgentCondition[] {
  return networks.some(({ name }) => name === "cluster") ? [{ attribute: NO_NETWORK_ATTRIBUTE, exists: false }] : [];
}
