/**
 * Tables of the manual that come from the code's declarations. A page has each of them between two comments:
 *
 *     <!-- table: master metrics -->
 *     …
 *     <!-- end of table -->
 */
import { agentMetrics, daemonMetrics, type Declaration, frameworkMetrics, ingressMetrics, masterMetrics, taskStates } from "../../src/telemetry/metrics/instruments.ts";
import { prometheusName } from "../../src/telemetry/metrics/prometheus.ts";
import { spanKinds } from "../../src/telemetry/traces/spans.ts";
import { commandOverview, commandReference, optionGroupTable, sharedOptionTable } from "./command-reference.ts";
import { COMPOSE_DIFFERENCES } from "./compose-differences.ts";
import { conditionRows, noticeRows } from "./conditions.ts";
import { attributeMeanings, spanMeanings } from "./meanings.ts";
import { permissionHeader, permissionRows } from "./permissions.ts";
import { serviceFieldRows } from "./service-fields.ts";
import { reasonRows, stateRows } from "./task-states.ts";

const tables: Readonly<Record<string, (page: string) => string>> = {
  commands: () => commandOverview(table),
  "shared options": () => sharedOptionTable(table),
  "option groups": () => optionGroupTable(table),
  "every command": commandReference,
  "master metrics": () => metricTable(masterMetrics),
  "framework metrics": () => metricTable(frameworkMetrics),
  "ingress metrics": () => metricTable(ingressMetrics),
  "agent metrics": () => metricTable(agentMetrics),
  "daemon metrics": () => metricTable(daemonMetrics),
  "service fields": (page) => table(["subject", "a change restarts the instances", "a change restarts no instance"], serviceFieldRows(page)),
  "compose differences": () => table(["key", "here"], COMPOSE_DIFFERENCES.map(({ keys, here }) => [keys, here])),
  conditions: () => table(["code", "kind", "severity", "meaning", "notified after", "exit code 5"], conditionRows()),
  notices: () => table(["code", "meaning"], noticeRows()),
  "task states": () => table(["state", "meaning", "may still run"], stateRows()),
  "task reasons": () => table(["reason", "with the states", "meaning"], reasonRows()),
  "who may do what": () => table(permissionHeader, permissionRows()),
  spans: () => table(["span", "kind", "meaning"], Object.entries(spanKinds).map(([name, kind]) => [code(name), kind, spanMeanings[name as keyof typeof spanKinds]])),
  attributes: () => table(["attribute", "meaning"], Object.entries(attributeMeanings).map(([name, meaning]) => [code(name), meaning])),
};

const PLACE = /(<!-- table: (.*?) -->\n)[^]*?(<!-- end of table -->)/g;

/** The page with its tables as they should be. Throws for a table that does not exist. */
export function fill(page: string): string {
  return page.replace(PLACE, (_, start: string, name: string, end: string) => {
    const make = tables[name];
    if (make === undefined) throw new Error(`there is no table "${name}"; there are: ${Object.keys(tables).join(", ")}`);
    return `${start}\n${make(page)}\n\n${end}`;
  });
}

function metricTable(declarations: Readonly<Record<string, Declaration>>): string {
  return table(["metric", "in Prometheus", "type", "attributes", "meaning"], Object.values(declarations).map(metricRow));
}

function metricRow(declaration: Declaration): string[] {
  const { name, kind, unit, keys, description } = declaration;
  const known = unit.startsWith("{") || unit === "1" ? "" : `, ${code(unit)}`;
  return [code(name), code(prometheusName(declaration)), `${kind === "total" ? "counter" : kind}${known}`, Object.entries(keys).map(attribute).join("; "), description];
}

function attribute([key, values]: [key: string, values: readonly string[]]): string {
  const shown = values === taskStates ? "a state of Mesos" : values.map(code).join(", ");
  return shown === "" ? code(key) : `${code(key)}: ${shown}`;
}

function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`.replaceAll("|  |", "| |");
  return [line(header), line(header.map(() => "---")), ...rows.map(line)].join("\n");
}

function code(text: string): string {
  return `\`${text}\``;
}
