import { holdoutSelector } from '../sampling/holdout.ts';
import { isMissing } from './cells.ts';
import { type Column, MAX_DISTINCT } from './column.ts';
import { grown } from './grown.ts';

const SUBJECT = '(?:patient|subject|participant)';
const ID = '(?:id|uuid|guid|no|nr|nbr|num|number|code|key|#)';
const ID_NAME = new RegExp(`(?:^|[^a-z])(?:${SUBJECT}[ ._-]*${ID}\\.?|id[ ._-]*${SUBJECT})$`, 'i');
/** Such a column may also hold school subjects, or whether someone is a patient. */
const BARE_NAME = new RegExp(`^${SUBJECT}$`, 'i');
const MIN_BARE_SUBJECTS = 5;
/** Bounds the memory for their IDs. The rows of further subjects are used for training. */
const MAX_SUBJECTS = 2 ** 21;
/** Up to this many distinct targets may be classes, however few subjects there are. */
const FEW_TARGETS = 20;

/** Returns the position of the column that is most likely to identify subjects, or -1. */
export function subjectPosition(names: readonly string[], isCandidate: (position: number) => boolean): number {
  const positions = [ID_NAME, BARE_NAME].map((form) =>
    names.findIndex((name, at) => form.test(name) && isCandidate(at)),
  );
  return positions.find((at) => at >= 0) ?? -1;
}

/**
 * Whether a column identifies the people who were measured. A model has to work for others.
 *
 * @param texts returns its distinct values
 */
export function identifiesSubjects(name: string, texts: () => readonly string[]): boolean {
  if (!ID_NAME.test(name) && !BARE_NAME.test(name)) return false;
  const ids = texts().filter((text) => !isMissing(text));
  if (ID_NAME.test(name)) return ids.length > 1;
  return ids.length >= MIN_BARE_SUBJECTS && new Set(ids.map((id) => id.replace(/\d+/g, '0'))).size === 1;
}

/** Returns `Split.subjects` for some rows of a table. */
export function subjectsIn(column: Column, rows: Uint32Array): Uint32Array | null {
  const found = new SubjectRows(column.name);
  for (const row of rows) found.add(column.cellAt(row).trim(), '');
  return found.subjects();
}

/** Notes the subject and the target of each row, in order to hold out whole subjects. */
export class SubjectRows {
  /** The numbers of the first distinct targets. */
  readonly targets = new Map<string, number>();
  readonly #name: string;
  readonly #numbers = new Map<string, number>();
  #rows = 0;
  #subjects = 0;
  #repeats = false;
  #subjectOf = new Uint32Array(0);
  #targetOf = new Uint32Array(0);

  constructor(name: string) {
    this.#name = name;
  }

  /** A row without an ID is a subject of its own. */
  add(id: string, target: string): void {
    const key = id.replace(/\.0$/, '');
    const known = this.#numbers.get(key);
    this.#repeats ||= known !== undefined;
    const subject = known ?? (this.#subjects < MAX_SUBJECTS ? this.#subjects++ : MAX_SUBJECTS);
    if (subject < MAX_SUBJECTS && !isMissing(key)) this.#numbers.set(key, subject);
    if (!this.targets.has(target) && this.targets.size < MAX_DISTINCT) this.targets.set(target, this.targets.size);
    this.#subjectOf = grown(this.#subjectOf, this.#rows + 1);
    this.#targetOf = grown(this.#targetOf, this.#rows + 1);
    this.#subjectOf[this.#rows] = subject;
    this.#targetOf[this.#rows++] = this.targets.get(target) ?? 0;
  }

  /** Returns the number of each row's subject, or null if the rows are independent. */
  subjects(): Uint32Array | null {
    const isGrouped = this.#repeats && identifiesSubjects(this.#name, () => [...this.#numbers.keys()]);
    return isGrouped ? this.#subjectOf.subarray(0, this.#rows) : null;
  }

  /** Returns whether each row is held out, or null if rows can be held out one by one. */
  holdout(seed: number): ((row: number) => boolean) | null {
    if (this.subjects() === null) return null;
    const mayBeClasses = this.targets.size <= Math.max(FEW_TARGETS, Math.min(this.#subjects, MAX_DISTINCT) / 2);
    const keepingClasses = mayBeClasses ? this.#draw(seed, this.#classesOfSubjects()) : null;
    const isHeldOut = keepingClasses?.includes(1) ? keepingClasses : this.#draw(seed, []);
    return (row) => isHeldOut[this.#subjectOf[row]!] === 1;
  }

  #classesOfSubjects(): number[][] {
    const classes: number[][] = [];
    for (let row = 0; row < this.#rows; row++) {
      const subject = this.#subjectOf[row]!;
      classes[subject] ??= [];
      if (!classes[subject].includes(this.#targetOf[row]!)) classes[subject].push(this.#targetOf[row]!);
    }
    return classes;
  }

  /** Draws one subject in five, and at least one. The last subject of a class stays, and the next one takes its place. */
  #draw(seed: number, classes: readonly number[][]): Uint8Array {
    const left = new Uint32Array(this.targets.size);
    for (const own of classes) for (const target of own) left[target]!++;
    const isSpare = (subject: number) => classes[subject]?.every((target) => left[target]! > 1) ?? true;
    const isHeldOut = new Uint8Array(this.#subjects);
    const isDrawn = holdoutSelector(seed);
    for (let subject = 0, owed = 0; subject < this.#subjects; subject++) {
      if (isDrawn()) owed++;
      if (owed === 0 || !isSpare(subject)) continue;
      owed--;
      isHeldOut[subject] = 1;
      for (const target of classes[subject] ?? []) left[target]!--;
    }
    const last = isHeldOut.includes(1) ? -1 : isHeldOut.findLastIndex((_, subject) => isSpare(subject));
    if (last >= 0) isHeldOut[last] = 1;
    return isHeldOut;
  }
}
