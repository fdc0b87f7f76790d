/** `mesarch service usage`: a summary of a service's usage history. */
import type { Command } from "commander";
import type { UsageSeries, UsageView } from "../../frameworks/services/features/usage/usage-view.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Io } from "../io.ts";
import { age, type Column, measuredSize, table } from "../output/render.ts";
import { call, pathOf } from "./requests.ts";

interface Row {
  readonly name: string;
  readonly series: UsageSeries;
  readonly format: (value: number) => string;
}

const columns: readonly Column<Row>[] = [
  { header: "USAGE", value: ({ name }) => name },
  // The last interval may have begun just now.
  summary("LATEST", (series) => measured(series.slice(-2)).at(-1)),
  summary("MEAN", (series) => measured(series).reduce((sum, value) => sum + value, 0) / measured(series).length),
  summary("PEAK", (series) => Math.max(...measured(series))),
];

export function defineUsageCommand(parent: Command, io: Io): void {
  const command = parent.command("usage <id>").description("show a service's CPU, memory, requests and errors during the last day");
  clientCommand(command).action((id: string) =>
    withClient(command, io, async (client) => {
      const view = (await call(client, { path: pathOf("usage", id) })) as UsageView;
      if (client.config.output !== "table" && client.config.output !== "wide") return client.document({ kind: "ServiceUsage", ...view });
      io.stdout.write(table(columns, rowsOf(view)));
      client.note(`Totals over all instances in the last ${age(view.instances.length * view.stepMs)}, in intervals of ${age(view.stepMs)}.`);
      if (measured(view.cpus).length === 0) client.note("CPU and memory appear about 15 seconds after an instance has started.");
      if (measured(view.requestsPerSecond).length === 0) client.note("Requests are counted by the ingresses, for a service with HTTP routes.");
    }),
  );
}

function rowsOf(view: UsageView): Row[] {
  const decimal = (value: number): string => String(Number(value.toFixed(value < 1 ? 3 : 1)));
  return [
    { name: "CPUs", series: view.cpus, format: decimal },
    { name: "memory", series: view.memoryBytes, format: (bytes) => measuredSize(Math.round(bytes)) },
    { name: "requests/s", series: view.requestsPerSecond, format: decimal },
    { name: "errors/s", series: view.errorsPerSecond, format: decimal },
    { name: "instances", series: view.instances, format: decimal },
  ];
}

function summary(header: string, summarize: (series: UsageSeries) => number | undefined): Column<Row> {
  const value = ({ series, format }: Row): string | undefined => {
    const result = summarize(series) ?? NaN;
    return Number.isFinite(result) ? format(result) : undefined;
  };
  return { header, value, align: "right" };
}

function measured(series: UsageSeries): number[] {
  return series.filter((value) => value !== null);
}
