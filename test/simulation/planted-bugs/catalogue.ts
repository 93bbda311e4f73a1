/** A plausible bug, described as text replacements in the source. */
export interface PlantedBug {
  readonly name: string;
  /** The checker that must catch this bug. Others may catch it too. */
  readonly foundBy: string;
  /** A seed that is known to reveal it. The search begins there, and goes on if the seed has changed its meaning. */
  readonly firstSeed: number;
  readonly changes: readonly Change[];
}

export interface Change {
  /** Relative to the repository root. */
  readonly path: string;
  /** The correct code, which must occur exactly once in the file. */
  readonly sound: string;
  readonly broken: string;
}

/** The checkers must catch every one of these bugs. */
export const plantedBugs: readonly PlantedBug[] = [
  {
    name: 'a version check that is skipped where a snapshot is adopted',
    foundBy: 'watch',
    firstSeed: 34,
    changes: [
      {
        path: 'peer/catch-up/adoption.ts',
        sound: 'return difference === 0 ? arrived.digest() < theirs.digest() : difference > 0;',
        broken: 'return difference < 2 ** 40 || arrived.digest() < theirs.digest();',
      },
    ],
  },
  {
    name: 'an acknowledgment that is dropped',
    foundBy: 'progress',
    firstSeed: 1,
    changes: [
      {
        path: 'protocols/updates/update-feed.ts',
        sound: 'this.#unackedUpdates++;',
        broken: 'if (this.#unackedBytes > 0) this.#unackedUpdates++;',
      },
    ],
  },
  {
    name: 'an update that is applied twice',
    foundBy: 'law',
    firstSeed: 1,
    changes: [
      {
        path: 'src/sum/replicated-sum.ts',
        sound: 'addDelta(this.values, update.delta, this.carries);',
        broken:
          'for (let k = update.to % 16 === 0 ? 2 : 1; k > 0; k--) addDelta(this.values, update.delta, this.carries);',
      },
    ],
  },
  {
    name: 'residual values that are lost on restart',
    foundBy: 'ledger',
    firstSeed: 4,
    changes: [
      {
        path: 'peer/accumulator/vectors/accumulator-snapshots.ts',
        sound: "yield* readFloats('residual', residual, [accumulator.residual]);",
        broken: '',
      },
    ],
  },
  {
    name: 'an adoption that does not bring in what only this peer holds',
    foundBy: 'failure',
    firstSeed: 6,
    changes: [
      {
        path: 'peer/accumulator/accumulator-host.ts',
        sound: 'of replay.entries()',
        broken: 'of replay.slice(1).entries()',
      },
    ],
  },
  {
    name: 'a restore that reuses an incarnation',
    foundBy: 'survival',
    firstSeed: 2,
    changes: [
      {
        path: 'src/sum/identity.ts',
        sound: 'incarnation: this.#drawIncarnation()',
        broken: 'incarnation: this.#drawIncarnation() * 0n + 7n',
      },
    ],
  },
  {
    name: 'a hand-over that overlaps',
    foundBy: 'watch',
    firstSeed: 2,
    changes: [
      {
        path: 'protocols/updates/update-feed.ts',
        sound: '        const message = decodeSourceMessage(',
        broken: 'if (signal.aborted) return; const message = decodeSourceMessage(',
      },
    ],
  },
  {
    name: 'a fingerprint that is never sent',
    foundBy: 'fingerprints',
    firstSeed: 1,
    changes: [
      {
        path: 'peer/accumulator/update-frames.ts',
        sound: 'sequence % FINGERPRINT_EVERY === 0',
        broken: 'sequence % FINGERPRINT_EVERY === FINGERPRINT_EVERY',
      },
    ],
  },
  {
    name: 'a publication that takes more from the residual than it sends',
    foundBy: 'ledger',
    firstSeed: 1,
    changes: [
      {
        path: 'peer/accumulator/vectors/accumulator.ts',
        sound: 'addInUnits(this.residual, delta, -this.unit);',
        broken: 'for (const k of delta.values.keys()) this.residual[delta.positions?.[k] ?? delta.offset + k] = 0;',
      },
    ],
  },
  {
    name: 'updates put back twice',
    foundBy: 'ledger',
    firstSeed: 99,
    changes: [
      {
        path: 'peer/accumulator/vectors/accumulator.ts',
        sound: 'for (const delta of deltas) addInUnits(this.residual, delta, this.unit);',
        broken: 'for (const delta of deltas) addInUnits(this.residual, delta, 2 * this.unit);',
      },
    ],
  },
  {
    name: 'updates of a former process that come back and act as if they were new',
    foundBy: 'ledger',
    firstSeed: 26,
    changes: [
      { path: 'peer/accumulator/vectors/returned-updates.ts', sound: 'shrink(residual, delta, unit);', broken: '' },
    ],
  },
  {
    name: 'a log that outgrows its budget',
    foundBy: 'memory',
    firstSeed: 1,
    changes: [
      {
        path: 'src/sum/update-log.ts',
        sound: 'while (this.#bytes > this.maxBytes) this.#evictOldest();',
        broken: 'while (this.#bytes > 2 * this.maxBytes) this.#evictOldest();',
      },
    ],
  },
  {
    name: 'a log that does not report where it begins',
    foundBy: 'progress',
    firstSeed: 25,
    changes: [{ path: 'src/sum/update-log.ts', sound: 'log.floor = entry.to;', broken: '' }],
  },
  {
    name: 'a wrong merge, which adds its first part twice',
    foundBy: 'progress',
    firstSeed: 69,
    changes: [
      {
        path: 'protocols/updates/merge.ts',
        sound: '?? 0) + values[i]!);',
        broken: '?? 0) + (values === deltas[0]!.values ? 2 : 1) * values[i]!);',
      },
    ],
  },
  {
    name: 'a silent peer whose updates are asked of nobody',
    foundBy: 'progress',
    firstSeed: 2,
    changes: [
      {
        path: 'peer/feeds/direct-feeds.ts',
        sound: 'return others.length > 0 ? others[turn % others.length]!.name : null;',
        broken: 'return turn < 0 ? others[0]!.name : null;',
      },
    ],
  },
  {
    name: 'a peer that leaves before the others have its last updates',
    foundBy: 'survival',
    firstSeed: 3,
    changes: [
      {
        path: 'peer/engine/graceful-shutdown.ts',
        sound: 'if (applied?.updates === inbox.taken.total() && applied.digest === inbox.taken.digest()) return true;',
        broken: 'if (applied) return true;',
      },
    ],
  },
];
