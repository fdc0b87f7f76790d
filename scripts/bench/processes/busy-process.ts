/** A busy loop that can be ended: other work on the machine. */
const TURN_MS = 20;

function spin(): void {
  for (const until = performance.now() + TURN_MS; performance.now() < until; );
  setImmediate(spin);
}

process.on("disconnect", () => process.exit(0));
process.send?.({ ready: true });
spin();
