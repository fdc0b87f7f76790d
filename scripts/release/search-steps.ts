/** The steps of `scripts/search`: all tests that are too long for a release check, or that need other programs. */
import { ALLOWED_SKIPS, npm, type Step } from "./run-steps.ts";

const PLANTED_BUGS = { sim: "seeds", story: "stories", room: "room", clock: "clocks", machine: "machines", chaos: "real" };
const INTEROP_SUITES = {
  mesos: "chronos executors fenzo frameworks marathon moving spark zookeeper",
  compose: "compose docker-compose podman",
  systems: "cassandra django django-image grpc hadoop patroni rails storm wildfly",
  disks: "copies disks failed-disks",
  telemetry: "collector requests task-logs traces",
  sso: "sso",
  ec2: "ec2",
  arm64: "arm64",
};
const ETCD_VERSIONS = ["3.5", "3.6", "3.7"];
const HAPROXY_SUITES = ["bookworm", "trixie", "unstable", "experimental"];
const GUEST_SUITES = ["package", "systemd", "shop", "encryption", "outside-scan"];

/** Each search passes another `seed`. */
export function searchSteps(seed: number): Step[] {
  const base = ["--seed-base", seed];
  return [
    { name: "seeds", command: npm("sim", "--seeds", 300, ...base, "--keep-going") },
    { name: "copy-seeds", command: npm("sim", "--seeds", 100, ...base, "--keep-going", "--copies") },
    { name: "stories", command: npm("sim:volumes", "--stories", 3_000, ...base) },
    { name: "short-stories", command: npm("sim:volumes", "--depth", 3) },
    { name: "first-stories", command: npm("sim:volumes", "--depth", 4, "--from", "apply") },
    { name: "restores", command: npm("sim", "--restores", "--keep-going") },
    // A namespace that another program creates meanwhile must not keep the harness's disks mounted.
    { name: "chaos", command: ["unshare", "--mount", ...npm("chaos", "--time", 300, "--seed", seed)] },
    ...Object.entries(PLANTED_BUGS).map(([name, list]): Step => ({ name: `bugs-${name}`, command: npm("bugs", "--list", list) })),
    // A test whose program is missing is skipped, which must not count as a pass.
    ...Object.entries(INTEROP_SUITES).map(([name, suites]): Step => ({
      name: `interop-${name}`,
      command: ["scripts/interop", ...suites.split(" "), ...ALLOWED_SKIPS],
    })),
    ...ETCD_VERSIONS.map((version): Step => ({ name: `etcd-${version}`, command: ["scripts/test", "--etcd", version] })),
    ...HAPROXY_SUITES.map((suite): Step => ({ name: `haproxy-${suite}`, command: ["scripts/test", "--haproxy", suite] })),
    ...GUEST_SUITES.map((suite): Step => ({ name: `guest-${suite}`, command: ["scripts/guest", `test/guest/${suite}.guest.ts`] })),
    ...["user", "root"].map((account): Step => ({ name: `minimal-${account}`, command: ["scripts/minimal-root", "--as", account] })),
    { name: "soak", command: ["node", "scripts/release/soak/main.ts"] },
  ];
}

/** A name such as "interop" stands for all of `interop-*`. Throws for an unknown name. */
export function selectSteps(steps: readonly Step[], names: readonly string[]): Step[] {
  const matches = ({ name }: Step, wanted: string): boolean => name === wanted || name.startsWith(`${wanted}-`);
  const unknown = names.find((wanted) => !steps.some((step) => matches(step, wanted)));
  if (unknown !== undefined) throw new Error(`--only: there is no step "${unknown}"; --list shows the steps`);
  return steps.filter((step) => names.some((wanted) => matches(step, wanted)));
}
