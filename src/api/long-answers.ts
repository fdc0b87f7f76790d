/**
 * Answers about the whole cluster, in parts: the leader makes some before they are taken, as each waits for the registry. Who
 * asks the same before the first part is there shares one answer, and while one is given none is begun within the same second
 * (13.9).
 */
import { delay } from "../async/abort.ts";
import type { Clock } from "../async/clock.ts";
import { MesarchError } from "../base/errors.ts";
import type { Token } from "../core/master/step/input.ts";
import type { Policy } from "../core/authorization/policy.ts";
import type { Output } from "../core/master/step/output.ts";
import type { Question, Row } from "../core/views/mesos/questions.ts";
import { toldTo } from "./permission.ts";
import { sightKey } from "../core/views/sight.ts";
import { type Caller, plainCaller } from "../model/caller.ts";
import { limits } from "../model/limits.ts";
import type { LeadershipAccess, Numbers } from "./leadership.ts";
import { type Consumer, Shares } from "../base/shares.ts";
import { consumerOf } from "../model/consumer.ts";
import { pools } from "../model/pools.ts";

interface Part {
  readonly number: number;
  readonly rows: readonly Row[];
  /** Undefined: this is the last. */
  readonly next: Promise<Part> | undefined;
}

/** A part that is not there yet. */
interface Awaited {
  readonly number: number;
  readonly promise: Promise<Part>;
  resolve(part: Part): void;
  reject(error: MesarchError): void;
}

interface Reader {
  /** What it has taken last; undefined once it is too far behind. */
  part: Part | undefined;
}

/** One answer, for everybody who shares it. */
interface Pass {
  readonly token: Token;
  readonly key: string;
  readonly question: Question;
  readonly caller: Caller;
  /** The caller that asked first is charged for it. */
  readonly consumer: Consumer;
  readonly readers: Set<Reader>;
  /** Called as soon as the first part is there: what is said after that is news. */
  readonly onMoment: Set<() => void>;
  readonly first: Promise<Part>;
  /** The next that is said; undefined once the answer is over. */
  awaited: Awaited | undefined;
  /** The last part that the leader was asked for. */
  asked: number;
  /** Somebody is so far behind that the others wait. */
  isHeld: boolean;
  cancelWait: () => void;
}

export class LongAnswers {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #policy: Policy;
  readonly #passes = new Map<Token, Pass>();
  /** By question: of which nothing is there yet. */
  readonly #open = new Map<string, Pass>();
  /** By question: the last that was begun, as long as it is not over. */
  readonly #begun = new Map<string, { readonly pass: Pass; readonly at: number }>();
  readonly #shares = new Shares(limits.mailboxInputs, pools.longAnswersPerConsumer);
  #leadership: LeadershipAccess | undefined;

  constructor(numbers: Numbers, clock: Clock, policy: Policy = {}) {
    this.#policy = policy;
    this.#numbers = numbers;
    this.#clock = clock;
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
  }

  /** All break off: the rest is nobody's to tell any more. */
  cut(): void {
    this.#open.clear();
    for (const pass of [...this.#passes.values()])
      this.#fail(pass, new MesarchError("unavailable", "the leader changed while it answered; ask again"));
  }

  end(): void {
    this.#leadership = undefined;
    this.cut();
  }

  /**
   * Rows in parts, some of them empty; throws where the answer breaks off.
   *
   * @param onMoment called when the first part is there, before anything else is said.
   */
  async *ask(question: Question, caller: Caller, onMoment?: () => void): AsyncGenerator<readonly Row[], void> {
    const pass = this.#join(question, caller);
    if (onMoment !== undefined) pass.onMoment.add(onMoment);
    const reader: Reader = { part: undefined };
    pass.readers.add(reader);
    try {
      reader.part = await pass.first;
      for (;;) {
        yield toldTo(this.#policy, caller, reader.part.rows);
        // Nothing else holds on to what it has not taken.
        if (reader.part === undefined)
          throw new MesarchError("exhausted", "the answer was read too slowly, and others wait for the rest of it; ask again");
        const { number, next }: Part = reader.part;
        if (next === undefined) return;
        this.#goOn(pass);
        // However much is there already, a part is not all that its master has to do.
        if (pass.awaited?.number !== number + 1) await delay(limits.answerPauseMs, undefined, this.#clock);
        reader.part = await next;
      }
    } finally {
      pass.readers.delete(reader);
      if (onMoment !== undefined) pass.onMoment.delete(onMoment);
      if (pass.readers.size === 0) this.#over(pass);
      else this.#goOn(pass);
    }
  }

  say({ token, rows, isAll }: Extract<Output, { kind: "rows" }>): void {
    const pass = this.#passes.get(token);
    const awaited = pass?.awaited;
    if (pass === undefined || awaited === undefined) return;
    if (awaited.number === 0) {
      this.#open.delete(pass.key);
      for (const callback of pass.onMoment) callback();
    }
    pass.awaited = isAll ? undefined : awaitedPart(awaited.number + 1);
    awaited.resolve({ number: awaited.number, rows, next: pass.awaited?.promise });
    if (isAll) this.#ended(pass);
  }

  #join(question: Question, caller: Caller): Pass {
    const key = `${JSON.stringify(question)}${sightKey(this.#policy, caller)}`;
    const open = this.#open.get(key);
    if (open !== undefined) return open;
    const consumer = consumerOf(caller);
    if (!this.#shares.tryAcquire(consumer)) throw new MesarchError("unavailable", "this caller is reading too many responses at once; try again");
    const awaited = awaitedPart(0);
    const pass: Pass = {
      token: this.#numbers.take(),
      key,
      question,
      caller,
      consumer,
      readers: new Set(),
      onMoment: new Set(),
      first: awaited.promise,
      awaited,
      asked: 0,
      isHeld: false,
      cancelWait: () => {},
    };
    this.#passes.set(pass.token, pass);
    this.#open.set(key, pass);
    const last = this.#begun.get(key);
    if (last === undefined) this.#begin(pass);
    else pass.cancelWait = this.#clock.after(last.at + limits.sameAnswerMs - this.#clock.now(), () => this.#begin(pass));
    return pass;
  }

  #begin(pass: Pass): void {
    pass.cancelWait();
    const { token, caller, question } = pass;
    this.#begun.set(pass.key, { pass, at: this.#clock.now() });
    if (this.#leadership?.submit({ kind: "rowsWanted", token, caller: plainCaller(caller), question }) === true) return;
    this.#fail(pass, new MesarchError("unavailable", "the master is overloaded or handing over leadership; try again"));
  }

  /** Asks for what the first of the readers could do with, but for a while not for more than the last of them keeps up with. */
  #goOn(pass: Pass): void {
    const taken = takenOf(pass);
    const wanted = Math.max(...taken) + 1 + limits.answerAhead;
    const upTo = Math.min(wanted, Math.min(...taken) + limits.answerLag);
    for (; pass.asked < upTo && this.#passes.has(pass.token); pass.asked++)
      this.#leadership?.deliver({ kind: "rowsTaken", token: pass.token, isEnough: false });
    if (pass.isHeld || pass.asked >= wanted || !this.#passes.has(pass.token)) return;
    pass.isHeld = true;
    pass.cancelWait = this.#clock.after(limits.answerPatienceMs, () => {
      pass.isHeld = false;
      // Of those who are still there: who is alone by now holds up nobody.
      const enough = Math.max(...takenOf(pass)) - limits.answerLag / 2;
      for (const reader of pass.readers) if ((reader.part?.number ?? Infinity) < enough) reader.part = undefined;
      this.#goOn(pass);
    });
  }

  #fail(pass: Pass, error: MesarchError): void {
    pass.awaited?.reject(error);
    pass.awaited = undefined;
    this.#ended(pass);
  }

  /** Nobody reads it any more. */
  #over(pass: Pass): void {
    if (!this.#passes.has(pass.token)) return;
    this.#leadership?.deliver({ kind: "rowsTaken", token: pass.token, isEnough: true });
    this.#ended(pass);
  }

  #ended(pass: Pass): void {
    pass.cancelWait();
    if (this.#passes.delete(pass.token)) this.#shares.release(pass.consumer);
    if (this.#open.get(pass.key) === pass) this.#open.delete(pass.key);
    if (this.#begun.get(pass.key)?.pass !== pass) return;
    this.#begun.delete(pass.key);
    const waiting = this.#open.get(pass.key);
    if (waiting !== undefined && this.#leadership !== undefined) this.#begin(waiting);
  }
}

/** What each reader has taken last. */
function takenOf({ readers }: Pass): number[] {
  return [...readers].flatMap(({ part }) => part?.number ?? []);
}

function awaitedPart(number: number): Awaited {
  const { promise, resolve, reject } = Promise.withResolvers<Part>();
  // Whoever asked may have left.
  promise.catch(() => {});
  return { number, promise, resolve, reject };
}
