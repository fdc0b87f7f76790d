/** The programs in the containers of stable-addresses.test.ts. The first argument selects one. */
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { connect, createServer } from "node:net";

const PORT = 8000;
const INTERVAL_MS = 20;
const [program, ...args] = process.argv.slice(2) as [string, ...string[]];

let lastLine = "";
function printChange(line: string): void {
  if (line !== lastLine) console.log((lastLine = line));
}

const programs: Record<string, (...args: string[]) => unknown> = {
  /** Greets each TCP client with its own name and the client's address, and answers datagrams with its name. */
  async server(name) {
    const tcp = createServer((socket) =>
      socket
        .on("error", () => {})
        .resume()
        .write(`${name} ${socket.remoteAddress}`),
    );
    const udp = createSocket("udp4").on("message", (_, { port, address }) => udp.send(name, port, address));
    await Promise.all([once(tcp.listen(PORT, "0.0.0.0"), "listening"), once(udp.bind(PORT), "listening")]);
    console.log("listening");
  },
  async connect(...hosts) {
    for (const host of hosts) {
      const socket = connect(PORT, host);
      console.log(await once(socket, "data").then(String, ({ code }) => code));
      socket.destroy();
    }
  },
  async connectFrom(localAddress, host) {
    const socket = connect({ port: PORT, host, localAddress });
    console.log(String(await once(socket, "data")));
    socket.destroy();
  },
  /** Keeps a connection open, and prints how it ends. */
  hold(host, mode) {
    const socket = connect(PORT, host).on("data", (data) => console.log(String(data)));
    socket.on("error", (error: NodeJS.ErrnoException) => console.log(error.code));
    if (mode === "writing") setInterval(() => socket.writable && socket.write("."), INTERVAL_MS);
  },
  datagrams(host) {
    const socket = createSocket("udp4").on("message", (data) => printChange(String(data)));
    setInterval(() => socket.send(".", PORT, host, () => {}), INTERVAL_MS);
  },
  /** Asks Docker's resolver for names such as `app` or `app/AAAA`, without a search domain. */
  async query(...questions) {
    const resolver = new Resolver();
    resolver.setServers(["127.0.0.11"]);
    for (const [name, type = "A"] of questions.map((question) => question.split("/"))) {
      const answer = resolver.resolve(name!, type as "A");
      console.log(
        await answer.then(
          (addresses) => addresses.sort().join(),
          ({ code }) => code,
        ),
      );
    }
  },
  /** Sends a query with DNS's length prefix, and prints the last address of the response. */
  async queryOverTcp(label) {
    const query = Buffer.from([0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, label.length, ...Buffer.from(label), 0, 0, 1, 0, 1]);
    const socket = connect(53, "127.0.0.11");
    socket.write(Buffer.from([0, query.length, ...query]));
    console.log((await once(socket, "data"))[0].subarray(-4).join("."));
    socket.destroy();
  },
};

await programs[program]!(...args);
