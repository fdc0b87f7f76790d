/** The keys of a service that become options of `docker run`, and those that have no counterpart on a cluster. */
import { DISCARD_OUTPUT_ANNOTATION } from "../../core/model/containers/docker-annotations.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";

/** Each option has the name of its key, with dashes, unless `OPTION_NAMES` has another. */
const FLAGS = ["init", "privileged", "read_only", "oom_kill_disable"];
const VALUES = [
  ...["user", "working_dir", "stop_signal", "hostname", "domainname", "mac_address", "runtime", "isolation", "volume_driver"],
  ...["pid", "ipc", "uts", "userns_mode", "cgroup", "cgroup_parent", "shm_size", "pids_limit", "oom_score_adj"],
  ...["cpu_shares", "cpu_period", "cpu_quota", "cpu_rt_period", "cpu_rt_runtime", "cpuset", "memswap_limit", "mem_swappiness"],
];
const LISTS = ["cap_add", "cap_drop", "group_add", "security_opt", "device_cgroup_rules", "tmpfs"];
const OPTION_NAMES: Readonly<Record<string, string>> = {
  working_dir: "workdir",
  userns_mode: "userns",
  cgroup: "cgroupns",
  cpuset: "cpuset-cpus",
  memswap_limit: "memory-swap",
  mem_swappiness: "memory-swappiness",
  device_cgroup_rules: "device-cgroup-rule",
};

/** Each key with its remedy. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  blkio_config: "Remove it: a service's share of the disks follows its reserved cpus.",
  cpu_count: "Use cpus.",
  cpu_percent: "Use cpus.",
  credential_spec: "Remove it: only Linux containers run here.",
  external_links: "Use the other service's full name, such as db.other-project.services.mesarch.",
  gpus: "Use x-mesarch: { gpus: 1 }, and mount the driver's libraries.",
  models: "Run the model's server as a service.",
  post_start: "Move the command into the entry point, or into x-mesarch.releaseStep.",
  pre_start: "Move the command into the entry point, or into x-mesarch.releaseStep.",
  pre_stop: "Handle the stop signal in the program.",
  provider: "Run the service from an image.",
  storage_opt: "Use x-mesarch: { disk: MiB }.",
  use_api_socket: "Remove it: the agents have no Docker engine.",
};

/** Each key with what happens instead. */
const WITHOUT_EFFECT: Readonly<Record<string, string>> = {
  annotations: "Use labels.",
  stdin_open: "Use mesarch service exec -it for a session.",
};

export function readParameters(draft: Draft): void {
  const { keys } = draft;
  const add = (key: string, field: Field, value?: string): void => draft.addParameter(field, OPTION_NAMES[key] ?? key.replaceAll("_", "-"), value);
  for (const key of FLAGS) keys.read(key, (field) => field.boolean() && add(key, field, "true"));
  for (const key of VALUES) keys.read(key, (field) => field.isEmpty || add(key, field));
  for (const key of LISTS) keys.list(key, (entry) => add(key, entry));
  for (const key of ["dns", "dns_search", "dns_opt"]) {
    // An empty entry usually comes from a variable that is not set. As a search domain, it removes those of the host.
    keys.list(key, (entry) => (entry.string() !== "" ? add(key, entry) : key === "dns_search" && add(key, entry, ".")));
  }
  keys.list("extra_hosts", (entry) => add("add-host", entry, entry.string().replace(/[:=]/, "=")));
  keys.list("devices", (entry) => add("device", entry, deviceOf(draft, entry)));
  const { report } = draft.project;
  for (const [name, field] of keys.entries("sysctls")) report.attempt(() => add("sysctl", field, `${name}=${field.string()}`));
  for (const [name, field] of keys.entries("ulimits")) report.attempt(() => add("ulimit", field, `${name}=${ulimitOf(draft, field)}`));
  for (const [key, remedy] of Object.entries(UNSUPPORTED)) keys.unsupported(key, remedy);
  for (const [key, explanation] of Object.entries(WITHOUT_EFFECT)) keys.withoutEffect(key, explanation);
  readLogging(draft);
  // The first two concern only Docker's command line.
  keys.ignore("attach", "develop", "extends");
}

function readLogging(draft: Draft): void {
  const driver = draft.keys.read("logging", (field) => fieldAt(field, "driver"));
  if (driver?.node.kind === "scalar" && driver.node.value === "none") draft.addParameter(driver, "annotation", DISCARD_OUTPUT_ANNOTATION);
  else draft.keys.withoutEffect("logging", "The agents keep and rotate the output; see mesarch service logs.");
}

function deviceOf({ project }: Draft, entry: Field): string {
  if (entry.node.kind !== "object") return entry.string();
  const parts = project.report.object(entry, (keys) => [keys.require("source"), keys.get("target"), keys.get("permissions")]);
  return parts.flatMap((part) => part?.string() ?? []).join(":");
}

function ulimitOf({ project }: Draft, field: Field): string {
  if (field.node.kind !== "object") return field.string();
  return project.report.object(field, (keys) => `${keys.require("soft").string()}:${keys.require("hard").string()}`);
}
