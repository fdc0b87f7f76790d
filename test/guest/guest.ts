/** A Debian guest under qemu. Commands reach it through qemu's guest agent, and files on a second disk that holds a tar archive. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { appendFile, mkdir, readFile, truncate, writeFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";

/** The guest is tens of times slower than its host. */
export const TIMEOUT_MS = 1_800_000;
const PING_MS = 2_000;
const TRANSFER_BYTES = 2 ** 30;

interface ExecStatus {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly "out-data"?: string;
  readonly "err-data"?: string;
}

export class Guest {
  /** The port of this host that leads to the master's HTTP port. */
  readonly masterPort: number;
  readonly #directory: string;
  readonly #socket: Socket;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;

  private constructor(directory: string, masterPort: number, socket: Socket) {
    this.#directory = directory;
    this.masterPort = masterPort;
    this.#socket = socket;
    createInterface(socket).on("line", (line) => {
      const { id, error, return: result } = JSON.parse(line);
      if (error === undefined) this.#pending.get(id)?.resolve(result);
      else this.#pending.get(id)?.reject(new Error(error.desc));
    });
  }

  /** Boots a copy of one of the image's disks, unless a guest is already running in `directory`. */
  static async open(image: string, directory: string, disk: "stock" | "prepared" = "prepared"): Promise<Guest> {
    if (!existsSync(join(directory, "pid"))) await boot(image, disk, directory);
    const socket = await eventually("qemu's socket", async () => {
      const attempt = connect(join(directory, "agent"));
      await once(attempt, "connect");
      return attempt;
    });
    const guest = new Guest(directory, Number(await readFile(join(directory, "port"), "utf8")), socket);
    await guest.#bootId();
    return guest;
  }

  /** Runs a script as root with `sh -e`, and returns its trimmed output. Rejects if it fails. */
  async sh(script: string, timeoutMs = TIMEOUT_MS): Promise<string> {
    // To follow a run, or to see where it hangs.
    await appendFile(join(this.#directory, "commands"), `${new Date().toISOString()} ${script.slice(0, 200)}\n`);
    const env = ["PATH=/usr/sbin:/usr/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"];
    const { pid } = await this.#call<{ pid: number }>(
      "guest-exec",
      { path: "/bin/sh", arg: ["-ec", script], env, "capture-output": true },
      timeoutMs,
    );
    const hasExited = async (): Promise<ExecStatus | false> => {
      const status = await this.#call<ExecStatus>("guest-exec-status", { pid }, timeoutMs);
      return status.exited && status;
    };
    const status = await eventually(script, hasExited, timeoutMs);
    const [stdout, stderr] = [status["out-data"], status["err-data"]].map((data = "") => Buffer.from(data, "base64").toString().trim());
    if (status.exitcode !== 0) throw new Error(`status ${status.exitcode} from: ${script}\n${stdout}\n${stderr}`);
    return stdout;
  }

  /** Waits until a script succeeds. */
  async until(script: string): Promise<void> {
    await this.sh(`until { ${script}; } > /dev/null 2>&1; do sleep 1; done`);
  }

  async has(path: string): Promise<boolean> {
    return (await this.sh(`[ ! -e ${path} ] || echo yes`)) === "yes";
  }

  async write(path: string, content: string): Promise<void> {
    await this.sh(`mkdir -p "$(dirname ${path})"; echo ${Buffer.from(content).toString("base64")} | base64 -d > ${path}`);
  }

  /** Copies the contents of a directory of this host into the guest's root. */
  async upload(directory: string): Promise<void> {
    // With an entry for ".", tar would close the guest's root directory to other users while it extracts.
    const script = 'cd "$0"; tar -c * | dd of="$1" conv=notrunc bs=1M status=none';
    await promisify(execFile)("sh", ["-c", script, directory, join(this.#directory, "transfer")]);
    await this.sh("blockdev --flushbufs /dev/vdb; tar -C / -xf /dev/vdb --no-overwrite-dir --keep-directory-symlink --touch");
  }

  /** Returns how many seconds of the guest's clock passed until its kernel started again. */
  async reboot(): Promise<number> {
    const [before, requestedAt] = [
      await this.#bootId(),
      await this.sh("systemd-run --on-active=1 --timer-property=AccuracySec=1ms systemctl reboot; date +%s"),
    ];
    await eventually("the next boot", async () => (await this.#bootId()) !== before, TIMEOUT_MS);
    return Number(await this.sh("sed -n 's/^btime //p' /proc/stat")) - Number(requestedAt);
  }

  disconnect(): void {
    this.#socket.destroy();
  }

  async powerOff(): Promise<void> {
    const closed = once(this.#socket, "close");
    process.kill(Number(await readFile(join(this.#directory, "pid"), "utf8")), "SIGTERM");
    await closed;
  }

  /** Waits for the guest agent. Requests get lost while it is not running. */
  #bootId(): Promise<string> {
    const ask = async (): Promise<string> => {
      await this.#call("guest-ping", {}, PING_MS);
      return this.sh("cat /proc/sys/kernel/random/boot_id", 10 * PING_MS);
    };
    return eventually(`the guest agent; see ${join(this.#directory, "console")}`, ask, TIMEOUT_MS);
  }

  async #call<T>(execute: string, parameters: object, timeoutMs: number): Promise<T> {
    const id = ++this.#lastId;
    const response = Promise.withResolvers<unknown>();
    this.#pending.set(id, response);
    const timeout = setTimeout(() => response.reject(new Error(`${execute} timed out`)), timeoutMs);
    this.#socket.write(`${JSON.stringify({ execute, arguments: parameters, id })}\n`);
    try {
      return (await response.promise) as T;
    } finally {
      clearTimeout(timeout);
      this.#pending.delete(id);
    }
  }
}

async function boot(image: string, disk: string, directory: string): Promise<void> {
  const file = (name: string): string => join(directory, name);
  const [port] = await freePorts(1);
  await mkdir(directory, { recursive: true });
  await writeFile(file("port"), String(port));
  await writeFile(file("transfer"), "");
  await truncate(file("transfer"), TRANSFER_BYTES);
  const kernelOptions = `root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off cryptomgr.notests ${process.env["GUEST_KERNEL_OPTIONS"] ?? ""}`;
  const options = [
    ["-accel", "tcg,tb-size=1024", "-cpu", "Nehalem", "-m", "3072", "-nodefaults", "-display", "none"],
    // The guest's clock counts instructions, so timeouts in it hold however busy this host is.
    ["-icount", "shift=0,sleep=on", "-rtc", "clock=vm"],
    ["-kernel", join(image, "kernel"), "-initrd", join(image, "initrd"), "-append", kernelOptions, "-serial", `file:${file("console")}`],
    ["-drive", `file=${join(image, disk)},format=raw,if=virtio,snapshot=on`, "-drive", `file=${file("transfer")},format=raw,if=virtio,readonly=on`],
    // The guest can reach nothing outside itself.
    ["-nic", `user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:${port}-10.0.2.15:5050`, "-device", "virtio-rng-pci"],
    ["-chardev", `socket,id=agent,path=${file("agent")},server=on,wait=off`],
    ["-device", "virtio-serial", "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"],
    ["-pidfile", file("pid")],
  ];
  const qemu = spawn("qemu-system-x86_64", options.flat(), { stdio: "ignore" });
  await once(qemu, "spawn");
  qemu.unref();
}
