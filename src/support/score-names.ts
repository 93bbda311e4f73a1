/** `swarm.evaluate` logs each score under both prefixes: the mean of all sites, and the peer's own. */
export const POOLED_PREFIX = 'pooled/';
export const SITE_PREFIX = 'site/';

/** Abbreviations only count as whole words, because `wer` is also part of `answer` and `power`. */
const LOWER_IS_BETTER =
  /loss|error|perplexity|(?<![a-z])(err|ppl|r?msl?e|mae|s?mape|wer|cer|nll|bpb|bpc|fid|kld?|(cross_?)?entropy)(?![a-z])/;

const GREATER_IS_BETTER =
  /accuracy|(?<![a-z])(acc|f1|auc|auroc|auprc|precision|recall|m?ap|m?iou|io_u|dice|(sacre)?bleu|rougel?|fitness|reward|psnr|ssim|r2|mcc|matthews|pearsonr?|spearmanr?|exact_match|ndcg|mrr)(?![a-z])/;
/** These words may reverse a metric, as in `neg_log_loss` and `accuracy_drop`. */
const MODIFIERS =
  /^(1 ?)?-|(?<![a-z])(neg|negative|negated|minus|inv|inverse|drop|gap|diff|delta|std|gain|reduction|improvement|distance|free)(?![a-z])/;

export function isLowerBetter(name: string): boolean {
  return LOWER_IS_BETTER.test(snakeCase(name));
}

/** Returns whether a higher value of a standard metric is better, and null for any other name. */
export function knownGreaterIsBetter(name: string): boolean | null {
  const words = snakeCase(name);
  if (MODIFIERS.test(words)) return null;
  // A loss is often named after the metric that it stands in for, as in `dice_loss`.
  if (/(?<![a-z])(loss|error)$/.test(words)) return false;
  return GREATER_IS_BETTER.test(words) === LOWER_IS_BETTER.test(words) ? null : GREATER_IS_BETTER.test(words);
}

function snakeCase(name: string): string {
  return name.replace(/([a-z])([A-Z])/g, '$1_$2').toLowerCase();
}
