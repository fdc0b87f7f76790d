/** A shell in a task's environment, as with `mesarch task exec -it`. It starts only when the user asks, never from a link. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Badge, Notice, type Tone } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import { loadChunk } from "../../data/chunks.ts";
import { useLive } from "../../data/use-live.ts";
import type { Screen } from "./terminal-screen.ts";
import { runShell } from "./terminal-session.ts";

type Phase =
  | { readonly kind: "idle" | "opening" | "open" | "resuming" }
  | { readonly kind: "ended"; readonly tone: Tone; readonly message: string };

const BADGES = {
  opening: ["neutral", "Connecting"],
  open: ["good", "Connected"],
  resuming: ["warn", "Reconnecting"],
} as const;

export function TaskTerminal({
  launchId,
  isRunning,
  isShown,
}: {
  readonly launchId: string;
  readonly isRunning: boolean;
  readonly isShown: boolean;
}): JSX.Element {
  const [phase, setPhase] = useState<Phase>({ kind: "idle" });
  const element = useRef<HTMLDivElement>(null);
  const button = useRef<HTMLButtonElement>(null);
  const screen = useRef<Screen | undefined>(undefined);
  const shell = useRef<AbortController | undefined>(undefined);
  useEffect(() => () => (shell.current?.abort(), screen.current?.dispose()), []);
  // The screen's code is loaded beforehand, so that the screen gets every key that is pressed after the button.
  const code = useLive(
    async () =>
      isShown ? loadChunk("terminal-screen", () => import("./terminal-screen.ts")) : undefined,
    [isShown],
  );
  useLayoutEffect(() => void (phase.kind === "opening" && open()), [phase.kind]);

  async function open(): Promise<void> {
    const { signal } = (shell.current = new AbortController());
    try {
      screen.current?.dispose();
      const { terminal } = (screen.current = code.data!.openScreen(element.current!));
      // A shell needs Tab and Escape, so the keyboard leaves the terminal with another key.
      terminal.attachCustomKeyEventHandler((event) => {
        const leaves = event.key === "Tab" && event.shiftKey;
        if (leaves) (event.preventDefault(), button.current?.focus());
        return !leaves;
      });
      terminal.focus();
      const status = await runShell(
        launchId,
        terminal,
        (isConnected) => setPhase({ kind: isConnected ? "open" : "resuming" }),
        signal,
      );
      setPhase({ kind: "ended", tone: "info", message: exitText(status) });
    } catch (error) {
      const message = (error as Error).message;
      setPhase(
        signal.aborted
          ? { kind: "ended", tone: "info", message: "The terminal was closed." }
          : { kind: "ended", tone: "warn", message },
      );
    }
  }

  const isActive = phase.kind !== "idle" && phase.kind !== "ended";
  const controls = (
    <span class="row">
      {isActive && <Badge tone={BADGES[phase.kind][0]}>{BADGES[phase.kind][1]}</Badge>}
      {(isActive || isRunning) && (
        <button
          ref={button}
          type="button"
          class={isActive ? "button" : "button primary"}
          disabled={!isActive && code.data === undefined}
          onClick={() => (isActive ? shell.current?.abort() : setPhase({ kind: "opening" }))}
        >
          {isActive ? "Close terminal" : "Open terminal"}
        </button>
      )}
    </span>
  );
  return (
    <Card title="Terminal" aside={controls}>
      {code.data === undefined && code.error !== undefined && (
        <Notice tone="warn">{code.error.message}</Notice>
      )}
      {phase.kind === "idle" && (
        <Empty
          icon="task"
          title={isRunning ? "Run a shell beside this task" : "The task is not running"}
        >
          {isRunning
            ? "The shell has the task's user, environment and files. It ends when you leave this page."
            : "A terminal needs a running task."}
        </Empty>
      )}
      {phase.kind === "ended" && (
        <div role="status">
          <Notice tone={phase.tone}>{phase.message}</Notice>
        </div>
      )}
      <div class="terminal-frame" hidden={phase.kind === "idle"}>
        <div ref={element} class="terminal-screen" />
      </div>
      {isActive && (
        <small>
          <kbd>Shift</kbd> <kbd>Tab</kbd> moves the focus out of the terminal.
        </small>
      )}
    </Card>
  );
}

function exitText(status: number | undefined): string {
  if (status === undefined) return "The shell has ended.";
  return (status & 0x7f) === 0
    ? `The shell exited with status ${(status >> 8) & 0xff}.`
    : `The shell was ended by signal ${status & 0x7f}.`;
}
