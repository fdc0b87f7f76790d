/** Runs Apache ZooKeeper as a child process, on loopback and in a temporary directory. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, open, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";

/** Debian's jar, which references all of its dependencies. */
const JAR = "/usr/share/java/zookeeper.jar";

export class ZooKeeperServer implements AsyncDisposable {
  static readonly isInstalled = existsSync(JAR);

  readonly address: string;
  readonly #directory: string;
  #process: ChildProcess | undefined;
  readonly #onExit = (): void => void this.#process?.kill("SIGKILL");

  private constructor(directory: string, port: number) {
    this.#directory = directory;
    this.address = `127.0.0.1:${port}`;
    process.on("exit", this.#onExit);
  }

  static async start(): Promise<ZooKeeperServer> {
    const directory = await mkdtemp(join(tmpdir(), "mesarch-zookeeper-"));
    const [port] = await freePorts(1);
    const settings = [
      `dataDir=${join(directory, "data")}`,
      `clientPort=${port}`,
      "clientPortAddress=127.0.0.1",
      "tickTime=2000",
      "admin.enableServer=false",
    ];
    await writeFile(join(directory, "zoo.cfg"), settings.join("\n"));
    const server = new ZooKeeperServer(directory, port!);
    await server.start();
    return server;
  }

  /** Starts the server on its existing data. Resolves when it accepts connections. */
  async start(): Promise<void> {
    await using log = await open(join(this.#directory, "log"), "a");
    const args = [
      "-Xmx128m",
      "-cp",
      `${this.#directory}:${JAR}`,
      "org.apache.zookeeper.server.quorum.QuorumPeerMain",
      join(this.#directory, "zoo.cfg"),
    ];
    this.#process = spawn("java", args, { stdio: ["ignore", log.fd, log.fd], detached: true });
    const [host, port] = this.address.split(":") as [string, string];
    await eventually("ZooKeeper accepts connections", async () => {
      const socket = connect(Number(port), host);
      return once(socket, "connect")
        .then(() => true)
        .finally(() => socket.destroy());
    });
  }

  async kill(): Promise<void> {
    const process = this.#process;
    if (process === undefined || process.exitCode !== null || process.signalCode !== null) return;
    process.kill("SIGKILL");
    await once(process, "exit");
  }

  /** Simulates the loss of the server's disk. */
  async forget(): Promise<void> {
    await rm(join(this.#directory, "data"), { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    process.off("exit", this.#onExit);
    await rm(this.#directory, { recursive: true, force: true });
  }
}
