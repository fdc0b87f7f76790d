/**
 * The steps of `scripts/release-check`.
 *
 *   group      when it runs                           seeds
 *   check      before a release, in about two hours   the same for all commits of a version
 *   others     after a change to one of its paths     none, or fixed
 *   search     after a change to a state machine      new for each run
 */

export interface Step {
  readonly name: string;
  readonly command: readonly [program: string, ...args: string[]];
  /** Git pathspecs. A result holds until one of these files changes. Without them, the result is not recorded. */
  readonly paths?: readonly string[];
}

const EVERYTHING = ["."];
const PRODUCT = ["src", "proto", "package.json", "package-lock.json", "scripts/build"];
const HARNESS = [...PRODUCT, "chaos", "test/support", ":!*.md"];
const STORIES = [...HARNESS, "test/core", "test/frameworks"];
/** The second tier runs the commands of guides, but reads none of these pages. */
const UNUSED_PAGES = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "docs/internals", "docs/protocol", "docs/reference/performance.md"];
const ALLOWED_SKIPS = ["--allowed-skips", ".ci/allowed-skips"];
const SERVICES = "frameworks/services/machine";
const HAPROXY_SUITES = ["bookworm", "trixie", "unstable", "experimental"];
const GUEST_SUITES = ["package", "systemd", "shop", "encryption", "outside-scan"];
const GUEST_PATHS = [
  "scripts/package",
  "src/agent/containers/cgroups",
  "src/agent/containers/systemd",
  "src/agent/networks/firewall*",
  "src/cli/daemons/systemd-units.ts",
  "test/guest",
];

const npm = (script: string, ...args: readonly (string | number)[]): Step["command"] => ["npm", "run", "--silent", script, "--", ...args.map(String)];
const tests = (...args: readonly string[]): Step["command"] => ["scripts/test", ...args, ...ALLOWED_SKIPS, "--times", "test/times.tsv"];

function simulationSteps(seed: number, seeds: number): Step[] {
  const base = ["--seed-base", seed];
  return [
    { name: "seeds", command: npm("sim", "--seeds", seeds, ...base, "--keep-going"), paths: HARNESS },
    { name: "copy-seeds", command: npm("sim", "--seeds", Math.ceil(seeds / 3), ...base, "--keep-going", "--copies"), paths: HARNESS },
    { name: "stories", command: npm("sim:volumes", "--stories", 10 * seeds, ...base), paths: STORIES },
  ];
}

export function searchSteps(seed: number, seeds: number): Step[] {
  return simulationSteps(seed, seeds).map(({ name, command }) => ({ name, command }));
}

/** The quick steps come first. */
export function checkSteps(seed: number, seeds: number, chaosSeconds: number): Step[] {
  return [
    { name: "lint", command: npm("check"), paths: EVERYTHING },
    { name: "packages", command: npm("package", "deb", "npm"), paths: EVERYTHING },
    { name: "quickstart", command: ["scripts/quickstart"], paths: [...PRODUCT, "examples", "scripts"] },
    ...simulationSteps(seed, seeds),
    { name: "restores", command: npm("sim", "--restores", "--keep-going"), paths: HARNESS },
    { name: "short-stories", command: npm("sim:volumes", "--depth", 3), paths: STORIES },
    { name: "first-stories", command: npm("sim:volumes", "--depth", 4, "--from", "apply"), paths: STORIES },
    { name: "ten-bugs", command: npm("bugs", "--commit", seed.toString(16), "--sample", 10), paths: HARNESS },
    // A namespace that another program creates meanwhile must not keep the harness's disks mounted.
    { name: "chaos", command: ["unshare", "--mount", ...npm("chaos", "--time", chaosSeconds, "--seed", seed)], paths: HARNESS },
    { name: "tests", command: tests(), paths: EVERYTHING },
    { name: "slow-tests", command: tests("--rest"), paths: [...EVERYTHING, ...UNUSED_PAGES.map((page) => `:!${page}`)] },
    // These tests read the table that the last two steps have renewed. No digest covers that table, so this step always runs.
    { name: "times", command: ["scripts/test", "test/runner.test.ts", "test/runner-budget.test.ts"] },
  ];
}

/** Each lists the paths in which it can find a fault that the check would miss. */
export function otherSteps(bugs: string | undefined): Step[] {
  const filter = bugs === undefined ? [] : ["--only", bugs, "--allow-none"];
  const planted = (name: string, list: string, ...paths: readonly string[]): Step => ({
    name,
    command: npm("bugs", "--list", list, ...filter),
    paths,
  });
  const interop = (name: string, suites: string, ...paths: readonly string[]): Step => ({
    name: `interop-${name}`,
    // A test whose program is missing is skipped, which must not be recorded as a pass.
    command: ["scripts/interop", ...suites.split(" "), ...ALLOWED_SKIPS],
    paths: [...paths, ...suites.split(" ").map((suite) => `test/interop/${suite}*`)],
  });
  return [
    planted("sim-bugs", "seeds", "chaos/bugs/seeds*", "chaos/bugs/resources.ts", "chaos/sim", "chaos/checkers"),
    planted("story-bugs", "stories", "chaos/bugs/stories.ts", `src/${SERVICES}/volumes`, `test/${SERVICES}/volumes/stories`),
    planted("room-bugs", "room", "chaos/bugs/tests/room.ts", "chaos/bugs/tests/homes.ts", `src/${SERVICES}/room`, `test/${SERVICES}/room`),
    planted("clock-bugs", "clocks", "chaos/bugs/tests/clocks.ts", "src/frameworks/common"),
    planted("machine-bugs", "machines", "chaos/bugs/tests/machines.ts", "chaos/bugs/tests/task-output.ts", "src/core/master/agents", "src/cli/host"),
    planted("chaos-bugs", "real", "chaos/bugs/real", "chaos/bugs/resources.ts", "chaos/real", "chaos/checkers"),
    {
      name: "soak",
      command: ["node", "scripts/release/soak/main.ts"],
      paths: ["src/master", "src/core/registry", "src/agent/runs", "scripts/release/soak"],
    },
    interop("mesos", "chronos executors fenzo frameworks marathon moving spark zookeeper", "src/api/http", "src/master/zookeeper", "drivers"),
    interop("systems", "cassandra django django-image grpc hadoop patroni rails storm wildfly", "examples"),
    interop("compose", "compose docker-compose podman", "src/cli/compose", "src/agent/containers/oci"),
    interop("disks", "copies disks failed-disks", "src/agent/copies", "src/agent/health", "src/agent/space", "src/agent/volumes"),
    interop("ec2", "ec2", "src/cli/cloud", "src/util/net/metadata-request.ts"),
    interop("arm64", "arm64", "scripts/package", "package-lock.json", "src/cli/dev"),
    interop("roll", "roll", "proto", "src/api/master", "src/core/agent", "src/core/master/agents"),
    interop(
      "telemetry",
      "collector requests task-logs traces",
      "src/telemetry",
      "src/ingress/spans",
      "src/agent/sandboxes/export",
      "examples/monitoring",
    ),
    ...["3.5", "3.6"].map((version): Step => ({ name: `etcd-${version}`, command: ["scripts/test", "--etcd", version], paths: ["src/master/etcd"] })),
    ...HAPROXY_SUITES.map((suite): Step => ({
      name: `haproxy-${suite}`,
      command: ["scripts/test", "--haproxy", suite],
      paths: ["src/ingress/haproxy"],
    })),
    // These two are split, because each would take over two hours as one step.
    ...["user", "root"].map((account): Step => ({
      name: `minimal-${account}`,
      command: ["scripts/minimal-root", "--as", account],
      paths: ["scripts/minimal-root", "scripts/setup", "scripts/install"],
    })),
    ...GUEST_SUITES.map((suite): Step => ({
      name: `guest-${suite}`,
      command: ["scripts/guest", `test/guest/${suite}.guest.ts`],
      paths: GUEST_PATHS,
    })),
  ];
}
