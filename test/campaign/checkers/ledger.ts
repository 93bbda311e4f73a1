import type { Checker, Sight } from '../checker.ts';

/** Steps taken = published + residual + damped, per peer and parameter, to float rounding. */
export const ledger: Checker = { name: 'ledger', look: breaches, judge: breaches };

function* breaches({ peers }: Sight): Generator<string> {
  for (const { name, replica } of peers) {
    const index = replica.ledger.mismatch(replica.residual);
    if (index < 0) continue;
    yield `${name} has ${replica.residual[index]} residual at ${index}, its ledger ${replica.ledger.residual[index]}`;
  }
}
