/** `swarm.evaluate` logs each score under both prefixes: the mean of all sites, and the peer's own. */
export const POOLED_PREFIX = 'pooled/';
export const SITE_PREFIX = 'site/';

/** Abbreviations only count as whole words, because `wer` is also part of `answer` and `power`. */
const LOWER_IS_BETTER =
  /loss|error|perplexity|(?<![a-z])(err|ppl|r?msl?e|mae|s?mape|wer|cer|nll|bpb|bpc|fid|kld?|(cross_?)?entropy)(?![a-z])/;

export function isLowerBetter(name: string): boolean {
  return LOWER_IS_BETTER.test(name.replace(/([a-z])([A-Z])/g, '$1_$2').toLowerCase());
}
