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
 * The relays of a project share a port; loopback-owners.ts explains how.
 *
 * | the port cannot be bound, because             | the container                  |
 * | --------------------------------------------- | ------------------------------ |
 * | its own project has it, but does not share it | starts                         |
 * | another project has it                        | does not start                 |
 * | any other program has it                      | starts if the port is optional |
 * | of any other error                            | starts                         |
 *
 * The relay keeps trying such a port. Only in the first case does it keep root as its saved uid meanwhile, to create the socket later.
 */
const RELAY = `
  const { ports, nameservers, socketUid, user, isRestricted } = JSON.parse(process.argv[1]);
  const ignore = () => {};
  const actAs = (uid) => { try { process.seteuid(0); process.seteuid(uid); } catch {} return process.geteuid() === uid; };
  process.setgroups([]);
  process.setgid(user.gid);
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

  // No connection is forwarded under this uid, because listening on an IP address completes before the event loop continues.
  async function listenAs(uid, entry, reusePort) {
    const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => forward(client, entry)).on("error", ignore);
    server.maxConnections = ${MAX_CONNECTIONS};
    const options = { host: entry.address, port: entry.port, reusePort };
    const code = actAs(uid) ? await events.once(server.listen(options), "listening").then(ignore, (error) => error.code) : "EACCES";
    if (!actAs(user.uid)) process.exit(1);
    return code;
  }

  async function open(entry) {
    const code = await listenAs(socketUid, entry, true);
    return code === "EACCES" ? listenAs(isRestricted ? user.uid : process.getuid(), entry, false) : code;
  }

  // The holder may have ended since the agent looked, and any task may have the port by now.
  function checkHolder(entry) {
    const table = fs.readFileSync(entry.address.includes(":") ? "/proc/net/tcp6" : "/proc/net/tcp", "latin1");
    if (!table.split("\\n").some((row) => row.trim().split(/ +/)[9] === entry.holder.inode)) entry.holder = undefined;
  }

  const isAwaited = ([{ holder }, code]) => code === "EADDRINUSE" && holder?.isOwnProject;
  async function openAll(entries, isFirst) {
    const failures = [];
    for (const entry of entries) {
      const code = await open(entry);
      if (isFirst && code === "EADDRINUSE" && entry.holder !== undefined) checkHolder(entry);
      if (code !== undefined) failures.push([entry, code]);
    }
    const waits = failures.some(isAwaited);
    if (!waits && actAs(0)) process.setuid(user.uid);
    if (failures.length > 0) setTimeout(openAll, waits ? ${TAKEOVER_MS} : ${RETRY_MS}, failures.map(([entry]) => entry));
    return failures;
  }

  function problemOf({ holder, optional }, code) {
    if (code !== "EADDRINUSE") return { reason: code, isFatal: false };
    if (holder !== undefined) return { reason: "it leads to another project on this host", isFatal: true };
    return { reason: "another program on this host has it", isFatal: !optional };
  }

  openAll(ports, true).then((failures) => {
    for (const [entry, code] of failures.filter((failure) => !isAwaited(failure))) {
      const { reason, isFatal } = problemOf(entry, code);
      const remedy = "Choose another port, or connect to the service by its name";
      const message = util.format("port %d of %s cannot lead to %s: %s. %s", entry.port, entry.address, entry.name.split(".")[0], reason, remedy);
      if (isFatal) { fs.writeSync(3, message); process.exit(); }
      console.error("mesarch: " + message);
    }
    fs.writeSync(3, "ready");
    fs.closeSync(3);
  });`;

/**
 * Returns shell commands that start the relay, and fail if it cannot listen. It ends with the shell, or with the program that the shell
 * executes, which holds descriptor 7. If the relay dies first, that program is killed, because any task could then take the ports.
 * Descriptor 8 must be the task's error output.
 */
export function relayLines(directory: string, relay: LoopbackRelay, { uid, gid }: UserIds, isRestricted: boolean): string[] {
  const pipe = quote(join(directory, "relay"));
  const command = [...HELPER_NODE, "-e", RELAY, "--", JSON.stringify({ ...relay, user: { uid, gid }, isRestricted })].map(quote).join(" ");
  const supervise = `exec > /dev/null; wait $! || { echo "mesarch: the relay of the loopback ports has died" >&8; kill -KILL $$; }`;
  return [
    `rm -f ${pipe} && mkfifo -m 600 ${pipe} && exec 7<> ${pipe}`,
    `relay=$(cd / && exec 7>&- && { { env -i ${command} < ${pipe} 3>&1 > /dev/null 2>&8 8>&- & ${supervise}; } & })`,
    `{ [ "$relay" = ready ] || ! echo "\${relay:-the relay of its loopback ports did not start}" >&2; }`,
  ];
}
