/** The command that enables, changes and disables the cluster network (19.1). */
import { sameContent } from "../../../../util/base/same-content.ts";
import { parseRange, settingsError, SUBNET_SIZE } from "../../../model/network/cluster-network.ts";
import { protectionObstacles, withProtection } from "../../network/protection.ts";
import { storeNetwork } from "../../network/rounds.ts";
import { type CommandEntry, done, refuse } from "../command.ts";

export const setNetwork: CommandEntry<"setNetwork"> = {
  // Unknown fields are not stored.
  fromGrpc: ({ settings, force }) => {
    if (settings === undefined) return {};
    const { range, port, mtu, isIsolated, isEncrypted } = settings;
    return { settings: { range, port, mtu, isIsolated, isEncrypted }, force };
  },
  permissions: () => [["configureNetwork"]],
  run(state, tx, { settings, force }) {
    const { network, lastEpochBefore } = state.tables.meta!;
    const current = state.leadership.generation;
    if (settings === undefined) {
      storeNetwork(state, tx, { ...network, settings: undefined, generation: current });
      return done("the cluster network is disabled");
    }
    const error = settingsError(settings);
    if (error !== undefined) return refuse("invalid", error);
    const before = network?.settings;
    if (before !== undefined && before.range !== settings.range) {
      return refuse("conflict", `the cluster network has the range ${before.range}; to change it, first run: mesarch network disable`);
    }
    const obstacles = protectionObstacles(state, {
      isIsolated: settings.isIsolated === true && before?.isIsolated !== true,
      isEncrypted: settings.isEncrypted === true && before?.isEncrypted !== true,
    });
    if (obstacles !== undefined && force !== true) {
      return refuse(
        "conflict",
        `not every host can follow (${obstacles}); upgrade or repair them first, or use --force with mesarch network isolate or encrypt`,
      );
    }
    // A restored backup may be older than the network, whose subnets the agents then still have.
    const generation = network?.generation ?? (lastEpochBefore === undefined ? current : 0);
    if (before === undefined) state.network.enabledAt = tx.now;
    // No agent can rightly have a protection from before the first network, so none may bring one with its claim (19.7).
    const off = network === undefined && lastEpochBefore === undefined ? { isOn: false, generation: current } : undefined;
    const next = withProtection(state, { isolation: off, encryption: off, ...network, settings, generation }, settings);
    if (!sameContent(network, next)) storeNetwork(state, tx, next);
    const agents = parseRange(settings.range)!.size / SUBNET_SIZE;
    const delay = generation < current ? `. After a restore, new subnets take up to ${state.settings.agentPingTimeoutMs / 1_000} s` : "";
    return done(`the cluster network is ${settings.range}, for up to ${agents} agents; allow UDP port ${settings.port} between them${delay}`);
  },
};
