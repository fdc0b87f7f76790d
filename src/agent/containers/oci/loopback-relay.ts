/**
 * The process that forwards a container's loopback ports to other services. It is part of the run, so it needs no agent, and counts as
 * the task for the guard of daemons' ports. It has the container's user, so the rules of an isolated network treat it like the program.
 */
import { join } from "node:path";
import type { LoopbackRelay } from "../../../core/interfaces/run-container.ts";
import type { UserIds } from "../../../core/model/access/run-user.ts";
import { HELPER_NODE } from "../host/helper-node.ts";
import { quote } from "../monitor/launch-script.ts";

const MAX_CONNECTIONS = 4_096;
const CONNECT_TIMEOUT_MS = 2_000;
const KEEPALIVE_MS = 30_000;
const TAKEOVER_MS = 100;
const RETRY_MS = 5_000;

/**
 * It writes to descriptor 3 why the container must not start, closes that when it listens, and exits when its input ends.
 * Several containers of a group may have the same port on one host. The relay that binds an abstract socket with the port's name serves
 * all of them. The others stay connected to that socket, and try again when it closes. Two more abstract sockets mark the port as
 * relayed, and for which project. A relay of another project refuses to start, even if the port is optional. One of the same project
 * waits, because the port's target changes in an update. A port that cannot be bound for another reason never prevents the start.
 */
const RELAY = `
  const { ports, nameservers, user, isRestricted } = JSON.parse(process.argv[1]);
  const dropRights = () => { process.setgroups([]); process.setgid(user.gid); process.setuid(user.uid); };
  const ignore = () => {};
  if (isRestricted) dropRights();
  for (const signal of ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP"]) process.on(signal, ignore);
  process.stdin.on("close", () => process.exit()).resume();
  process.stderr.on("error", ignore);
  const resolver = new dns.promises.Resolver({ timeout: 1000, tries: 3 });
  if (nameservers.length > 0) resolver.setServers(nameservers);
  let turn = 0;

  async function forward(client, { name, targetPort }) {
    client.on("error", ignore);
    const addresses = await resolver.resolve4(name).then((found) => found.sort(), () => []);
    for (let left = addresses.length, at = turn++; left > 0 && !client.destroyed; left--, at++) {
      const server = net.connect({ host: addresses[at % addresses.length], port: targetPort, allowHalfOpen: true, noDelay: true });
      server.on("error", ignore).setKeepAlive(true, ${KEEPALIVE_MS});
      const isOpen = await events.once(server, "connect", { signal: AbortSignal.timeout(${CONNECT_TIMEOUT_MS}) }).catch(ignore);
      if (!isOpen || client.destroyed) { server.destroy(); continue; }
      for (const [from, to] of [[client, server], [server, client]]) from.on("error", () => reset(to)).pipe(to);
      return;
    }
    reset(client);
  }
  const reset = (socket) => (socket.destroyed || socket.writableEnded ? socket.destroy() : socket.resetAndDestroy());
  const listen = (server, options) => events.once(server.on("error", ignore).listen(options), "listening").then(ignore, (error) => error);
  const isBound = (path) => new Promise((resolve) => {
    const socket = net.connect(path, () => { socket.destroy(); resolve(true); }).on("error", () => resolve(false));
  });

  async function open(entry) {
    const { address, port, name, targetPort } = entry;
    const path = "\\0mesarch-loopback-" + crypto.hash("sha256", [address, port, name, targetPort].join());
    const standbys = new Set();
    const claim = net.createServer((socket) => standbys.add(socket.on("error", ignore).on("close", () => standbys.delete(socket)).resume()));
    claim.maxConnections = ${MAX_CONNECTIONS};
    if (await listen(claim, { path })) {
      net.connect(path).on("error", ignore).on("close", () => setTimeout(open, ${TAKEOVER_MS}, entry)).resume();
      return;
    }
    const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => forward(client, entry));
    server.maxConnections = ${MAX_CONNECTIONS};
    const markPath = "\\0mesarch-relayed-" + address + "-" + port;
    const projectPath = "\\0mesarch-project-" + crypto.hash("sha256", [address, port, ...name.split(".").slice(1)].join());
    const [mark, projectMark] = [0, 1].map(() => net.createServer((socket) => socket.destroy()));
    const isRelayed = Boolean(await listen(mark, { path: markPath }));
    const error = isRelayed || (await listen(server, { host: address, port }));
    if (!error) return void (await listen(projectMark, { path: projectPath }));
    mark.close();
    claim.close();
    for (const socket of standbys) socket.destroy();
    setTimeout(open, ${RETRY_MS}, entry);
    const remedy = "Choose another port, or connect to the service by its name";
    const problem = (reason, isFatal) => {
      return { message: util.format("port %d of %s cannot lead to %s: %s. %s", port, address, name.split(".")[0], reason, remedy), isFatal };
    };
    if (isRelayed && (await isBound(projectPath))) return problem("it has another target until an instance of this project stops", false);
    if (isRelayed) return problem("it leads to another project on this host", true);
    if (error.code === "EADDRINUSE") return problem("another program on this host has it", !entry.optional);
    return problem(error.code, false);
  }

  Promise.all(ports.map(open)).then((problems) => {
    if (!isRestricted) dropRights();
    for (const { message, isFatal } of problems.filter(Boolean)) {
      if (isFatal) { fs.writeSync(3, message); process.exit(1); }
      console.error("mesarch: " + message);
    }
    fs.writeSync(3, "ready");
    fs.closeSync(3);
  });`;

/**
 * Returns shell commands that start the relay, and fail if it cannot listen. It ends with the shell, or with the program that the shell
 * executes, which holds descriptor 7. Descriptor 8 must be the task's error output.
 */
export function relayLines(directory: string, relay: LoopbackRelay, { uid, gid }: UserIds, isRestricted: boolean): string[] {
  const pipe = quote(join(directory, "relay"));
  const command = [...HELPER_NODE, "-e", RELAY, JSON.stringify({ ...relay, user: { uid, gid }, isRestricted })].map(quote).join(" ");
  return [
    `rm -f ${pipe} && mkfifo -m 600 ${pipe} && exec 7<> ${pipe}`,
    `relay=$(cd / && exec 7>&- && { env -i ${command} < ${pipe} 3>&1 > /dev/null 2>&8 8>&- & })`,
    `{ [ "$relay" = ready ] || ! echo "\${relay:-the relay of its loopback ports did not start}" >&2; }`,
  ];
}
