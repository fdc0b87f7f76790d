/** What commands that talk to a cluster can be told. */
import { readMaster } from "../../core/model/network/host-port.ts";
import { choice, duration, list, path, text, type Values } from "./declare.ts";

const group = "Connection and output";

/** How the cluster is reached. */
export const connectionOptions = {
  masters: list({
    doc: "Masters as host:port; one reachable master is enough to find the leader",
    default: ["127.0.0.1:6050"],
    rewrite: readMaster,
    placeholder: "addresses",
    group,
  }),
  identity: path({
    doc: "File with your certificate and private key, as written by mesarch login; default: the one from the last login",
    group,
  }),
  context: text({ doc: "Name of a context, in place of --masters and --identity; see mesarch context", placeholder: "name", group }),
  timeout: duration({ doc: "Maximum time to wait for the cluster, including failovers", default: "10s", min: 1, group }),
};

/** And in which form it answers. */
export const answerOptions = {
  ...connectionOptions,
  output: choice(["table", "wide", "json", "yaml"], { doc: "Output format", default: "table", group }),
};

/** All there are. */
export const clientOptions = {
  ...answerOptions,
  color: choice(["auto", "always", "never"], { doc: "When to use colours; auto: on a terminal, unless NO_COLOR is set", default: "auto", also: { on: "always", off: "never" }, group }),
};

export type ClientConfig = Values<typeof clientOptions>;

/** What contradicts in a client's configuration. */
export function checkClient(config: Pick<ClientConfig, "masters">): string[] {
  return config.masters.length === 0 ? ["masters: at least one address is required"] : [];
}
