/** Adjusts how grpc-js opens TLS connections. */
import type { Socket } from "node:net";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { isIp } from "../core/model/network/host-port.ts";

/** The grpc-js interface that secures connections. `connect` receives each new socket. */
interface Connector {
  connect(socket: Socket): Promise<unknown>;
  /** The TLS options. */
  readonly connectionOptions?: { servername?: string | undefined; host?: string | undefined };
}

export type ConnectorArguments = Parameters<ChannelCredentials["_createSecureConnector"]>;

/** TLS does not allow an IP address as the server name (SNI). */
export function withoutIpServername(connector: Connector): Connector {
  const { connectionOptions: options } = connector;
  if (options?.servername !== undefined && isIp(options.servername)) Object.assign(options, { host: options.servername, servername: undefined });
  return connector;
}

/** Returns the same credentials, usable with an IP address. The address is still verified against the server's certificate. */
export function acceptingIps(credentials: ChannelCredentials, onSocket?: (socket: Socket) => void): ChannelCredentials {
  const create = (...args: ConnectorArguments): object => {
    const connector = withoutIpServername(credentials._createSecureConnector(...args));
    const secure = connector.connect.bind(connector);
    connector.connect = (socket) => {
      onSocket?.(socket);
      return secure(socket);
    };
    return connector;
  };
  return Object.create(credentials, { _createSecureConnector: { value: create } }) as ChannelCredentials;
}
