/** What a benchmark is given and gives back. */

export interface BenchmarkContext {
  /** The compiled tree its processes run from. */
  readonly build: string;
  /** The compiled tree of masters and real agents, if it is another one. The load always comes from `build`, so that it is the same. */
  readonly measuredBuild?: string;
  /** Options for Node of the master processes, such as `--cpu-prof`. */
  readonly masterArgs: readonly string[];
  /** Starts etcd without `--max-txn-ops`. */
  readonly hasEtcdDefaults?: boolean;
  /** Repetitions of what is done in rounds; undefined: the benchmark's own number. */
  readonly rounds: number | undefined;
  /** Set by `--quick`, for the benchmarks that have a shorter form. */
  readonly isQuick?: boolean | undefined;
  /** The parts of `distance`, `host-loss`, `scale` or `traffic` that `--parts` selects. Undefined: all. */
  readonly parts?: readonly string[] | undefined;
  /** Cluster sizes from `--agents`, for the benchmarks that take them. */
  readonly agents?: readonly number[] | undefined;
  /** Shows people how far it is, on standard error. */
  readonly progress: (text: string) => void;
}

/** One line of the table. */
export interface Line {
  readonly name: string;
  readonly value: string;
  /** How many measurements it is made of. Absent for lines that only explain another. */
  readonly samples?: number;
  /** Absent for lines that only explain another. */
  readonly goal?: string;
  readonly met?: boolean;
}

export interface Findings {
  /** Keys of the JSON report. */
  readonly report: Readonly<Record<string, unknown>>;
  readonly lines: readonly Line[];
  /** The figures that `--against` compares, each by a name that includes the unit. */
  readonly figures?: Readonly<Record<string, number>>;
  /** What a reader has to know about how it was measured. */
  readonly conditions: readonly string[];
  /** Set if the benchmark ended early. The findings are those measured until then. */
  readonly failure?: string | undefined;
}

export type Benchmark = (context: BenchmarkContext) => Promise<Findings>;
