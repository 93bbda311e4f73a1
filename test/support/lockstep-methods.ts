import { defineStrategy, topK } from 'murmuration';

export const everything = defineStrategy({ name: 'everything', synchronous: true, compress: (residual) => residual });

export const frozen = defineStrategy({
  name: 'frozen',
  compress: (residual) => ({ indices: topK(residual, 0.2 * residual.length) }),
  outerOptimizer: (update) => update.fill(0),
});

/** Sends nothing in the first round, and everything in the second. */
const delayed = (name: string, errorFeedback: boolean | number) =>
  defineStrategy({
    name,
    errorFeedback,
    synchronous: true,
    compress: (residual, { round }) => (round === 0 ? null : residual),
  });

export const keeping = delayed('keeping', true);
export const decaying = delayed('decaying', 0.25);
export const forgetting = delayed('forgetting', false);
