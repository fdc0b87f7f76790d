/**
 * The addresses and host names of the agents of `mesarch dev`. Frameworks resolve the host name in an offer and connect to it,
 * and some merge offers by it, so each agent needs a name that resolves and that no other agent has.
 */
import { createServer } from "node:net";

export const LOOPBACK = "127.0.0.1";

export interface AgentHost {
  /** The address on which the agent listens, and which it advertises for its tasks. */
  readonly ip: string;
  readonly hostname: string;
}

/** Agent 0 gets 127.0.0.1, agent 1 gets 127.0.0.2, and so on. An agent whose address the host lacks, as on macOS, shares 127.0.0.1. */
export function agentHosts(count: number, exists: (ip: string) => Promise<boolean> = canListenOn): Promise<AgentHost[]> {
  const hostOf = async (index: number): Promise<AgentHost> => {
    const ip = `127.0.0.${index + 1}`;
    return index === 0 || (await exists(ip)) ? { ip, hostname: ip } : { ip: LOOPBACK, hostname: localhostSpelling(index - 1) };
  };
  return Promise.all(Array.from({ length: count }, (_, index) => hostOf(index)));
}

/**
 * Returns one of 512 spellings: localhost, Localhost, lOcalhost, and so on. Resolvers ignore case and frameworks compare
 * strings. Names such as `agent-1.localhost` would read better, but not every resolver knows them.
 */
function localhostSpelling(variant: number): string {
  return Array.from("localhost", (letter, position) => (((variant >> position) & 1) === 1 ? letter.toUpperCase() : letter)).join("");
}

function canListenOn(ip: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(0, ip, () => server.close(() => resolve(true)));
  });
}
