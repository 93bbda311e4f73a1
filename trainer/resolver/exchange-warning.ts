import type { Manifest } from '../manifest.ts';

/** Above this many peers, `lookahead: auto` is `recent`. */
const RESIDUAL_PEERS = 8;

/**
 * Returns a warning if the exchange settings can end far below training alone, or else null. A trellis sketch adds an
 * error to every shared weight, which only a lookahead on the residual cancels. See docs/reference/strategies.md.
 */
export function exchangeWarning({ exchange, peers, data }: Manifest): string | null {
  if (exchange.strategy !== 'trellis' || peers === 1) return null;
  const { lookahead } = exchange;
  const factor = Math.sqrt(peers);
  const isRecent =
    lookahead === 'recent' || peers > RESIDUAL_PEERS || data.labelsPerPeer !== null || data.dirichlet !== undefined;
  if (typeof lookahead === 'number' ? lookahead >= factor : !isRecent) return null;
  return (
    `the trellis strategy with exchange.lookahead=${lookahead} can end far below one peer alone, above all ` +
    `with few local steps and a low density. Set exchange.lookahead=${Math.ceil(factor)}, or remove the exchange settings.`
  );
}
