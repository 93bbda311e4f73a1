import { type Members, perform } from './collectives.ts';
import type { Mesh } from './mesh.ts';
import type { EntryOf, Operation } from './trace.ts';

interface Group {
  /** Distinguishes it from an earlier group with the same name. */
  readonly key: string;
  readonly ranks: readonly number[];
  /** The end of its latest collective. */
  idle: Promise<unknown>;
}

/** Runs the operations of one rank in the background. The collectives of a group take turns, but sends and receives do not. */
export class OperationQueue {
  readonly #mesh: Mesh;
  readonly #rank: number;
  readonly #groups = new Map<string, Group>();
  readonly #running = new Map<number, Promise<unknown>>();
  /** The n-th operation of a sequence matches the n-th one on the other ranks. */
  readonly #sequences = new Map<string, number>();

  constructor(mesh: Mesh, rank: number) {
    this.#mesh = mesh;
    this.#rank = rank;
  }

  addGroup({ group, ranks }: EntryOf<'group'>): void {
    this.#groups.set(group, { key: this.#next(`${group} of ${ranks}`), ranks, idle: Promise.resolve() });
  }

  issue(operation: Operation): void {
    const group = this.#groups.get(operation.group)!;
    const ended = 'peer' in operation ? this.#pair(group, operation) : this.#collective(group, operation);
    this.#running.set(operation.id, ended);
    void ended.then(() => this.#running.delete(operation.id));
  }

  wait(operations: readonly number[]): Promise<unknown> {
    return Promise.all(operations.map((id) => this.#running.get(id)));
  }

  #collective(group: Group, operation: Operation): Promise<unknown> {
    const members = this.#membersOf(group, this.#next(group.key));
    group.idle = group.idle.then(() => perform(members, operation));
    return group.idle;
  }

  #pair(group: Group, operation: Extract<Operation, { peer: number }>): Promise<unknown> {
    const pair = [group.ranks[operation.peer], this.#rank];
    const [from, to] = operation.name === 'recv' ? pair : pair.toReversed();
    const key = this.#next(`${group.key} ${from}>${to} tag ${operation.tag}`);
    return perform(this.#membersOf(group, key), operation);
  }

  #membersOf({ ranks }: Group, key: string): Members {
    return {
      rank: ranks.indexOf(this.#rank),
      size: ranks.length,
      send: (to, label, bytes) => this.#mesh.send(this.#rank, ranks[to]!, `${key} ${label}`, bytes),
      receive: (from, label) => this.#mesh.receive(ranks[from]!, this.#rank, `${key} ${label}`),
    };
  }

  #next(sequence: string): string {
    const count = this.#sequences.get(sequence) ?? 0;
    this.#sequences.set(sequence, count + 1);
    return `${sequence} #${count}`;
  }
}
