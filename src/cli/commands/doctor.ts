/** `mesarch doctor`: checks this host, etcd and the cluster. */
import { commandLines } from "../../core/model/problems/problem.ts";
import { printable } from "../../util/base/printable.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { clientOptions } from "../config/client-options.ts";
import { type Examination, examine, examineOptions } from "../diagnostics/examine.ts";
import { affectsExitCode, type Finding } from "../diagnostics/finding.ts";
import { Exit } from "../exit-codes.ts";
import { colors, type Colors } from "../output/color.ts";
import { counted } from "../output/render.ts";

const TITLES: Readonly<Record<string, string>> = { host: "This host", etcd: "etcd", cluster: "Cluster" };

export const define: Define = (command, io) => {
  clientCommand(command, clientOptions, examineOptions)
    .addHelpText(
      "after",
      "\nThe exit code is 5 if there are failures, or warnings other than about containers, names, the cluster network,\nunscheduled backups, upgrades, services and jobs.\nAs root on a master's host, it can make every check.",
    )
    .action(() =>
      withClient(
        command,
        io,
        async (client, options) => {
          const { sections } = await examine(client, options);
          const findings = Object.entries(sections).flatMap(([section, all]) => all.map((finding) => ({ section, ...finding })));
          const { output, color } = client.config;
          if (output === "json" || output === "yaml") await client.document({ kind: "FindingList", items: findings });
          // Written as bytes, because text would lose its colours.
          else io.stdout.write(Buffer.from(report(sections, colors(color, io))));
          if (findings.some(affectsExitCode)) throw new Exit(5);
        },
        examineOptions,
      ),
    );
};

function report(sections: Examination["sections"], pc: Colors): string {
  const paint = { ok: pc.green, warning: pc.yellow, failure: pc.red, skipped: pc.dim };
  const lines = ({ status, check, message, remedy, ...step }: Finding): string =>
    `  ${paint[status](status.padEnd(8))} ${check.padEnd(15)} ${printable(message)}\n${remedy === undefined ? "" : `${" ".repeat(27)}${printable(remedy)}\n`}` +
    commandLines(step)
      .map((command) => `${" ".repeat(29)}${printable(command)}\n`)
      .join("");
  const text = Object.entries(sections).map(([section, findings]) => `${pc.bold(TITLES[section]!)}\n${findings.map(lines).join("")}`);
  const { failure = [], warning = [], skipped = [] } = Object.groupBy(Object.values(sections).flat(), ({ status }) => status);
  return `${text.join("\n")}\n${counted(failure.length, "failure")}, ${counted(warning.length, "warning")}, ${skipped.length} skipped\n`;
}
