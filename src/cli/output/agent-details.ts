/** One agent as `mesarch agent inspect` shows it. */
import { rangesText, NO_RANGES } from "../../core/model/resources/ranges.ts";
import { amounts, rangesIn } from "../../sdk/tasks/tasks.ts";
import type { AgentView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Attribute, Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import { printable } from "../../util/base/printable.ts";
import { type Column, table } from "./render.ts";
import { type TaskRow, tasks as taskKind } from "./tasks.ts";
import { type AgentRow, agentRow, agentStateText } from "./views.ts";

export interface AgentDescription extends AgentRow {
  readonly httpPort: number | undefined;
  readonly region: string | undefined;
  readonly zone: string | undefined;
  readonly attributes: readonly { readonly name: string; readonly value: string }[];
  readonly ports: { readonly total: string; readonly used: string };
  /** The amounts that are reserved for each role that the caller may see. */
  readonly reservations: readonly { readonly role: string; readonly amounts: Readonly<Record<string, number>> }[];
  readonly volumes: readonly { readonly id: string; readonly role: string; readonly size: number }[];
  /** Those that the caller may see; `tasks` counts all. */
  readonly activeTasks: readonly TaskRow[];
}

export function describeAgent(view: AgentView, activeTasks: readonly TaskRow[]): AgentDescription {
  const { port, domain, attributes = [] } = view.record?.info ?? {};
  const portsOf = (resources: readonly Resource[]): string => rangesText(rangesIn({ resources }).get("ports") ?? NO_RANGES);
  const byRole = Map.groupBy(view.total, roleOf);
  byRole.delete("*");
  return {
    ...agentRow(view),
    httpPort: port || undefined,
    region: domain?.faultDomain?.region?.name,
    zone: domain?.faultDomain?.zone?.name,
    attributes: attributes.map((attribute) => ({ name: attribute.name ?? "", value: attributeText(attribute) })),
    ports: { total: portsOf(view.total), used: portsOf(view.used) },
    reservations: Array.from(byRole, ([role, resources]) => ({ role, amounts: amounts({ resources }) })),
    volumes: view.total.flatMap((resource) => {
      const id = resource.disk?.persistence?.id;
      return id === undefined ? [] : [{ id, role: roleOf(resource), size: resource.scalar?.value ?? 0 }];
    }),
    activeTasks,
  };
}

function roleOf({ reservations, role }: Resource): string {
  return reservations.at(-1)?.role ?? role ?? "*";
}

function attributeText({ text, scalar, ranges, set }: Attribute): string {
  if (ranges !== undefined) return `[${ranges.range.map(({ begin, end }) => `${begin}-${end}`).join(",")}]`;
  return set === undefined ? String(text?.value ?? scalar?.value ?? "") : `{${set.item.join(",")}}`;
}

export function agentText(agent: AgentDescription, isWide: boolean): string {
  const pairs = (values: object): string =>
    Object.entries(values)
      .map(([name, value]) => `${name}:${value}`)
      .join(";");
  const facts: readonly (readonly [label: string, value: string | number | undefined])[] = [
    ["Agent", agent.id],
    ["Host", agent.hostname],
    ["State", agentStateText(agent)],
    ["Version", agent.version],
    ["Address", agent.address],
    ["HTTP port", agent.httpPort],
    ["Region", agent.region],
    ["Zone", agent.zone],
    ["Attributes", agent.attributes.map(({ name, value }) => `${name}:${value}`).join(";")],
    ["Principal", agent.principal],
    ["Certificate", agent.certificateDoubt],
    ["Limits", agent.limits],
    ["Shortcomings", agent.shortcomings],
    ...agent.reservations.map(({ role, amounts: reserved }) => ["Reserved", `${role}: ${pairs(reserved)}`] as const),
    ...agent.volumes.map(({ id, role, size }) => ["Volume", `${id} (${role}, ${size} MiB)`] as const),
    ["Tasks", agent.tasks],
  ];
  const lines = facts.filter(([, value = ""]) => value !== "").map(([label, value]) => `${label.padEnd(14)}${printable(String(value))}\n`);
  const amountOf = (part: "total" | "used" | "offered"): Column<string> => ({
    header: part.toUpperCase(),
    value: (name) => (name !== "ports" ? (agent[part][name] ?? 0) : part === "offered" ? undefined : agent.ports[part]),
    align: "right",
  });
  const resources = table(
    [{ header: "RESOURCE", value: (name: string) => name }, amountOf("total"), amountOf("used"), amountOf("offered")],
    Object.keys(agent.total),
  );
  const columns = taskKind.columns.filter(({ header }) => !["HOST", "AGENT ID", "EXIT"].includes(header));
  return [lines.join(""), resources, ...(agent.activeTasks.length === 0 ? [] : [table(columns, agent.activeTasks, isWide)])].join("\n");
}
