/** Keeps the agent's calls to other agents away from isolated containers. A task's labels name those agents, so a tenant can choose them (25.7). */
import { lookup } from "node:dns/promises";
import type { Socket } from "node:net";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import { type ConnectorArguments, createConnector, withConnector } from "../../wire/grpc-internals.ts";

/** gRPC opens its sockets itself and resolves the name again. So the address is checked before an attempt, and before its first byte. */
export function outsideContainers(credentials: ChannelCredentials, connections: Pick<TenantConnections, "isIsolated">): ChannelCredentials {
  const create = (...args: ConnectorArguments): object => {
    const connector = createConnector(credentials, args);
    const [waitForReady, connect] = [connector.waitForReady.bind(connector), connector.connect.bind(connector)];
    const refusal = (): Error => new Error(`${args[0].path} is the address of a container, not of an agent`);
    connector.waitForReady = async () => {
      const resolved = await lookup(hostOf(args[0].path), { all: true }).catch(() => []);
      if (resolved.some(({ address }) => connections.isIsolated(address))) throw refusal();
      await waitForReady();
    };
    connector.connect = async (socket: Socket) => {
      if (!connections.isIsolated(socket.remoteAddress ?? "")) return connect(socket);
      socket.destroy();
      throw refusal();
    };
    return connector;
  };
  return withConnector(credentials, create);
}
