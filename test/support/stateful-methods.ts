import { defineStrategy } from 'murmuration';

const EARLY_CALLS = 5;

/** Sends only in its first calls, so a peer that has lost the state changes the model again. */
export const earlyOnly = defineStrategy({
  name: 'early-only',
  createState: () => ({ calls: 0 }),
  compress: (residual, { state }) => (state.calls++ < EARLY_CALLS ? residual : null),
});
