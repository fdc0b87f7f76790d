/** `mesarch service forward`: gives this machine local ports that lead to a service. */
import { setMaxListeners } from "node:events";
import type { AddressInfo } from "node:net";
import type { Command } from "commander";
import { hostPort, isLoopback } from "../../../core/model/network/host-port.ts";
import { abortable, anySignal } from "../../../util/async/abort.ts";
import type { MesarchError } from "../../../util/base/errors.ts";
import { type Client, clientCommand, withClient } from "../../client.ts";
import { text, type Values } from "../../config/declare.ts";
import { type Io, stopSignal } from "../../io.ts";
import { locateTask } from "../../task/task-session.ts";
import { chooseInstance, instanceOption } from "../choose-instance.ts";
import { details } from "../requests.ts";
import { Forwarder, isDenial } from "./forwarder.ts";
import { listenLocally } from "./local-port.ts";
import { forwardedPort, parsePortArgument, type PortArgument } from "./ports.ts";
import { type Target, Targets } from "./targets.ts";

const options = { ...instanceOption, address: text({ doc: "Local address to listen on", default: "127.0.0.1" }) };

const HELP = `
Each port is [LOCAL:]PORT, where PORT is a number or a name. The default is the service's only port. LOCAL 0 chooses a free port.
The command runs until Ctrl-C. If the instance is replaced, new connections go to its replacement, and wait up to --timeout for it.
This needs the same permission as exec.

  mesarch service forward shop/db 15432:5432
  mesarch service forward --instance 1 shop/web 8080:http 0:metrics`;

/** A client that reconnects in a loop causes the same problem each time. */
const REPEAT_NOTE_MS = 5_000;

export function defineForward(service: Command, io: Io): void {
  const command = service.command("forward <id> [ports...]").description("forward local ports to one instance of a service");
  clientCommand(command, undefined, options)
    .addHelpText("after", HELP)
    .action((id: string, ports: string[]) => withClient(command, io, (client, given) => forward(client, id, ports, given), options));
}

async function forward(client: Client, id: string, given: readonly string[], { instance: index, address }: Values<typeof options>): Promise<never> {
  const wanted: PortArgument[] = given.length === 0 ? [{ local: undefined, remote: undefined }] : given.map(parsePortArgument);
  const lookUp = async (last?: Target): Promise<Target> => {
    const service = await details(client, id);
    const instance = chooseInstance(service.id, service.instances, index);
    if (instance.taskId === last?.instance.taskId) return { instance, location: last.location };
    const target = { instance, location: await locateTask(client.operator, instance.taskId) };
    if (last !== undefined) client.note(`new connections go to ${describe(target)}`);
    return target;
  };
  const first = await lookUp();
  const { serviceId, ports: declared } = first.instance;
  const ports = wanted.map((each) => forwardedPort(serviceId, each, declared));

  using stop = stopSignal(client.io);
  const ended = new AbortController();
  using either = anySignal([stop.signal, ended.signal]);
  // Each connection listens to it.
  setMaxListeners(0, either.signal);
  using forwarder = new Forwarder({
    targets: new Targets(first, lookUp),
    openAgent: (agent) => client.operator.containersAt(agent),
    waitMs: client.config.timeout,
    signal: either.signal,
    onProblem: problemReporter(client, (denial) => ended.abort(denial)),
  });
  using stack = new DisposableStack();
  stack.defer(() => ended.abort());
  const listening: { readonly address: string; readonly localPort: number; readonly port: number }[] = [];
  for (const port of ports) await forwarder.check(first, port);
  for (const port of ports) {
    const server = await listenLocally(address, port.local, (socket) => void forwarder.serve(socket, port));
    stack.defer(() => void server.close());
    const bound = server.address() as AddressInfo;
    listening.push({ address: bound.address, localPort: bound.port, port: port.remoteIn(declared) });
  }
  if (!isLoopback(address)) client.note(`warning: every client that can reach ${address} connects with your permissions`);
  if (client.config.output === "json" || client.config.output === "yaml") {
    await client.document({ kind: "Forward", serviceId, index: first.instance.index, taskId: first.instance.taskId, ports: listening });
  } else {
    for (const each of listening) client.io.stdout.write(`${hostPort(each.address, each.localPort)} -> port ${each.port} of ${describe(first)}\n`);
    client.note("forwarding until Ctrl-C");
  }
  return await abortable(new Promise<never>(() => {}), either.signal);
}

function describe({ instance: { serviceId, index, host, isPrimary } }: Target): string {
  return `${serviceId}, instance ${index}${isPrimary === true ? " (primary)" : ""} on ${host}`;
}

/** A denial ends the command, because every later connection would fail too. */
function problemReporter({ note }: Client, onDenial: (error: MesarchError) => void): (error: MesarchError) => void {
  let last = { message: "", at: 0 };
  return (error) => {
    const { message, remedy } = error;
    if (isDenial(error)) return onDenial(error);
    if (message === last.message && performance.now() - last.at < REPEAT_NOTE_MS) return;
    last = { message, at: performance.now() };
    note(`a connection failed: ${message}${remedy === undefined ? "" : `. ${remedy}`}`);
  };
}
