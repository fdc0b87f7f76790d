/** The command lines in the manual, the examples and the product's messages name commands and options that exist. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { topCommands } from "../../scripts/docs/command-reference.ts";

const root = join(import.meta.dirname, "../..");
const read = (file: string): string => readFileSync(join(root, file), "utf8");
const pages = globSync(["README.md", "docs/**/*.md", "examples/**/*.md"], { cwd: root });
const sources = globSync(["src/**/*.{ts,tsx}", "examples/monitoring/rules.yml", "examples/deploy"], { cwd: root, exclude: ["src/wire/gen"] });

const program = topCommands[0].parent;
/** In a sentence, one of these words after the first one ends the command line. */
const PROSE = /^(and|or|with|without|to|on|in|for|if|as|of|the|a|an|is|has|at|adds|shows|lists|framework|first|again|instead|then|mesarch)$/;

/** `args` follow `mesarch`. Returns what is wrong with them. Placeholders, and the command that a task runs, are not checked. */
function mistakeIn(args: readonly string[]): string | undefined {
  let command = program;
  let position = 0;
  for (let i = 0; i < args.length && args[i] !== "--"; i++) {
    const arg = args[i];
    if (/^--?[a-z]/i.test(arg)) {
      const flags = arg.startsWith("--") ? [arg.split("=")[0]] : Array.from(arg.slice(1), (letter) => `-${letter}`);
      for (const flag of flags) {
        const option = command.options.find(({ long, short }) => long === flag || short === flag);
        if (option === undefined && flag !== "--help" && flag !== "-h") return `no option ${flag}`;
        if (option?.required && !arg.includes("=")) i += 1;
      }
      continue;
    }
    const children = position > 0 ? [] : command === program ? topCommands : command.commands;
    const child = children.find((each) => each.name() === arg || each.aliases().includes(arg));
    if (child !== undefined) command = child;
    else if (children.length > 0 && command.registeredArguments.length === 0) return /^[a-z][a-z-]*$/.test(arg) ? `no command ${arg}` : undefined;
    else if (command.registeredArguments[position++]?.name() === "command") break;
  }
  return undefined;
}

/** Returns the words after each `mesarch` that begins a shell command. */
function shellCommands(script: string): string[][] {
  const starts = script
    .replaceAll("\\\n", " ")
    .matchAll(/(?:^|[|;&(]|\b(?:sudo|npx|do|then|exec) |^\$ |^\w+=\S* )\s*(?:scripts\/)?mesarch +(?=(.*))/gm);
  return [...starts].map(([, rest]) => {
    const args = rest.match(/(?:'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s|;&)])+|[|;&)]/g) ?? [];
    const end = args.findIndex((arg) => /^([|;&)#]|\d?[<>])/.test(arg));
    return end === -1 ? args : args.slice(0, end);
  });
}

/** Shell blocks, the prompts of console blocks, and inline code. */
function commandsOfPage(page: string): string[][] {
  const blocks = [...page.matchAll(/^ *```(\w*)\n([^]*?)^ *```/gm)].map(([, language, text]) =>
    language === "sh" ? text : language === "console" ? (text.match(/^\$ .*/gm) ?? []).join("\n") : "",
  );
  const inline = [...page.replaceAll(/^ *```[^]*?^ *```/gm, "").matchAll(/`([^`]+)`/g)].map(([, code]) => code.replaceAll(/\s+/g, " "));
  return [...blocks, ...inline].flatMap(shellCommands);
}

/** A sentence may also be about mesarch itself, so an unknown first word counts only after "run" or "see". */
function commandsOfSource(source: string): string[][] {
  const text = source
    .replaceAll(/^\s*(\/\/|\/?\*|#).*/gm, "")
    .replaceAll(/\$\{[^{}]*\}/g, "X")
    .replaceAll(/\bcommand\((?:[^()"]*"\w+" \? "[a-z -]+" : )?"([a-z]+ [a-z -]+)"/g, (call, args) =>
      source.includes("problem.ts") ? `run mesarch ${args}"` : call,
    );
  return [...text.matchAll(/(\b(?:run|see):? )?(?<![\w./-])mesarch (?=([^"`\n<)\\]*))/gi)].flatMap(([, verb, rest]) => {
    const args = rest.split(/[.,;:](?: |$)| {3}/)[0].split(" ");
    const end = args.findIndex((arg, index) => index > 0 && PROSE.test(arg));
    const isCommand = verb !== undefined || topCommands.some((each) => each.name() === args[0]);
    return isCommand ? [end === -1 ? args : args.slice(0, end)] : [];
  });
}

function mistakes(files: readonly string[], commandsOf: (text: string) => string[][]): { count: number; found: string[] } {
  const lines = files.flatMap((file) => commandsOf(read(file)).map((args) => ({ file, args, mistake: mistakeIn(args) })));
  const found = lines.filter(({ mistake }) => mistake).map(({ file, args, mistake }) => `${file}: mesarch ${args.join(" ")}: ${mistake}`);
  return { count: lines.length, found };
}

test("the manual's command lines name commands and options that exist", (t) => {
  const { count, found } = mistakes(pages, commandsOfPage);
  t.deepEqual(found, []);
  t.true(count > 500, `only ${count} command lines`);
});

test("the command lines in messages name commands and options that exist", (t) => {
  const { count, found } = mistakes(sources, commandsOfSource);
  t.deepEqual(found, []);
  t.true(count > 200, `only ${count} command lines`);
});

test("a wrong command or option is found in a block, in inline code and in a message", (t) => {
  const page = "```sh\necho x | mesarch secret put a\nmesarch data wipe db 0 \\\n  --kep\nmesarch run -d ls --all # mesarch x\n```\n`mesarch stats`";
  t.deepEqual(commandsOfPage(page).map(mistakeIn), ["no command put", "no option --kep", undefined, "no command stats"]);
  const source = "`mesarch cannot. Run mesarch dta, or mesarch data restore copy ${id} --off. See mesarch status, and add --yes.`";
  t.deepEqual(commandsOfSource(source).map(mistakeIn), ["no command dta", "no option --off", undefined]);
});
