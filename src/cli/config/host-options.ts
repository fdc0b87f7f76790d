/** The options of `mesarch setup`, `mesarch join` and `mesarch host`. */
import { hostOf, isAnyAddress } from "../../core/model/network/host-port.ts";
import { checkHost, checkName } from "./addresses.ts";
import { checkCloud, cloudOptions } from "./cloud-options.ts";
import { choice, duration, fromHome, list, onOff, path, text, type Values } from "./declare.ts";
import { allowedError } from "../../core/model/network/host-access.ts";
import { rangeError } from "../../core/model/network/cluster-network.ts";

const OPTIONAL_DAEMONS = ["agent", "services", "cron", "ingress"];

export const rootOptions = {
  root: path({
    doc: "Keep all files below this directory, and run the daemons as the calling user, without systemd",
    default: "/",
    placeholder: "directory",
  }),
};

export function checkHostAddress(host: string): string | undefined {
  return checkHost(host) ?? (isAnyAddress(hostOf(host)) ? `"${host}" is not an address that other hosts can reach` : undefined);
}

const setupOptions = {
  address: text({
    doc: "Address or name by which the other hosts reach this one, or auto to detect it; default: as in the previous run, or auto",
    check: checkHostAddress,
    placeholder: "host",
  }),
  name: text({ doc: "Name of this host, unique in the cluster; default: the host name up to its first dot", check: checkName }),
  without: list({
    doc: "Daemons that a master's host does not run: agent, services, cron, ingress; none runs all of them",
    check: (name) => ([...OPTIONAL_DAEMONS, "none"].includes(name) ? undefined : `"${name}" must be one of ${OPTIONAL_DAEMONS.join(", ")}, none`),
    placeholder: "daemons",
  }),
  init: choice(["systemd", "none"], { doc: "What supervises the daemons; none: mesarch itself; default: systemd if it is running" }),
  etcd: path({ doc: "The etcd program; default: MESARCH_ETCD, or the first on PATH" }),
  admin: text({ doc: "Name of the admin that is logged in on a master's host", default: "admin", check: checkName, placeholder: "name" }),
  identity: path({ doc: "File for the admin's certificate; default: that of mesarch login" }),
  timeout: duration({ doc: "Maximum time to wait for each step", default: "5m", min: 1_000 }),
  requireProtection: onOff({
    doc: "Refuse a host that lacks a package for the cluster's private ports, isolation or encryption",
    default: true,
  }),
  dryRun: onOff({ doc: "Check the host and print the steps, but change nothing", default: false }),
  ...rootOptions,
  ...cloudOptions,
};

export const firstHostOptions = {
  ...setupOptions,
  networkRange: text({
    doc: "Addresses of containers in the cluster network, or none; default for a new cluster: a range that this host has no route to",
    check: (range) => (range === "none" ? undefined : rangeError(range)),
    placeholder: "cidr",
  }),
  isolateNetwork: choice(["on", "off"], {
    doc: "Let containers accept only their own project; default: on for a new cluster",
  }),
  encryptNetwork: choice(["on", "off"], {
    doc: "Encrypt the cluster network; default: on for a new cluster, if this host has a public address",
  }),
  restrictAccess: choice(["on", "off"], {
    doc: "Let only the cluster's hosts reach the private ports of tasks and the DNS of services; default: on for a new cluster",
  }),
  allow: list({ doc: "Addresses or CIDR ranges that may reach them too; replaces the cluster's list", check: allowedError, placeholder: "sources" }),
  snapshot: path({ doc: "Recreate the cluster from this file of mesarch snapshot save, after all masters' hosts were lost" }),
  authorityKey: path({ doc: "With --snapshot: a copy of that cluster's /etc/mesarch/authority.key" }),
};

export const joinOptions = {
  token: text({
    doc: "Token from mesarch setup or mesarch token create, or the path of a file that contains it",
    rewrite: fromHome,
    show: () => "…",
  }),
  newHost: onOff({ doc: "On a clone of a host: set the copied identity, keys and volumes aside, and join as a new host", default: false }),
  master: onOff({ doc: "Also run a master, an etcd member, services, cron and an ingress; needs a token for a master", default: false }),
  ...setupOptions,
};

export const addIngressOptions = {
  token: text({
    doc: "On a host without a master: a token from mesarch token create viewer mesarch-ingress, or the path of a file that contains it",
    rewrite: fromHome,
    show: () => "…",
  }),
  ...rootOptions,
};

export type SetupConfig = Values<typeof setupOptions>;
export type FirstHostConfig = Values<typeof firstHostOptions>;
export type JoinConfig = Values<typeof joinOptions>;

export function checkFirstHost({ snapshot, authorityKey, ...config }: FirstHostConfig): string[] {
  if (config.restrictAccess === "off" && config.allow !== undefined) return ["allow cannot be used with restrict-access off"];
  return (snapshot === undefined) === (authorityKey === undefined) ? checkCloud(config) : ["snapshot and authority-key must be set together"];
}

export function checkJoin({ token, master, without, ...config }: JoinConfig): string[] {
  return [
    ...(token === undefined ? [`token is required: create one with mesarch token create ${master ? "master" : "agent"}`] : []),
    ...(without !== undefined && !master ? ["without requires master"] : []),
    ...checkCloud(config),
  ];
}
