/** Runs a module on a host with its own network, processes, /var/lib, /run and resolv.conf. It reaches no name server of this machine. */
import { existsSync } from "node:fs";
import { findUnbound } from "../../../src/agent/names/unbound.ts";
import { missingUnless } from "../../support/prerequisites.ts";
import { type Remote, RemoteModule } from "../../support/hosts/remote-module.ts";
import { env, IsolatedHost } from "../networks/isolated-host.ts";

/** For `test.skipIf`. */
export const PrivateHost = {
  missing:
    IsolatedHost.missing ?? missingUnless(findUnbound() !== undefined, "Unbound") ?? missingUnless(existsSync("/etc/resolv.conf"), "a resolv.conf"),
};

/** The shell stays as the first process, to reap orphans. The machine's resolv.conf may be a link into /run. */
const BOOT = `
  target=$(realpath /etc/resolv.conf)
  mount -t tmpfs tmpfs /var/lib; mount -t tmpfs tmpfs /run
  case $target in /run/*) mkdir -p "$(dirname "$target")"; : > "$target" ;; esac
  printf 'search corp.test\\nnameserver 10.77.0.2\\n' > /run/own-resolv.conf
  mount --bind /run/own-resolv.conf /etc/resolv.conf
  ip link set lo up
  for last in 1 2 3; do ip address add 10.77.0.$last/32 dev lo; done
  "$@"; exit`;

export function onPrivateHost<Module>(url: string): { readonly host: Remote<Module> } & AsyncDisposable {
  const settings = Object.entries(process.env).filter(([name]) => name.startsWith("MESARCH_"));
  const variables = [...settings, ["PATH", env.PATH], ["TMPDIR", "/var/lib"]].map((pair) => pair.join("="));
  const namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const module = new RemoteModule(["env", ...variables, ...namespaces, "sh", "-ec", BOOT, "sh"], url);
  return { host: module.functions<Module>(), [Symbol.asyncDispose]: async () => void (await module.end("SIGKILL")) };
}
