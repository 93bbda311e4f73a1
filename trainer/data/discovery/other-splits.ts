const OTHER_SPLIT =
  /(^|[^a-z])(test|testing|val|valid|validation|dev|eval|evaluation|holdout|pred|predict|predictions?|inference|submission|unlabell?ed|unsupervised)([^a-z]|$)/i;

/** Whether the name of a file, folder, sheet or array says that it is not for training, so that skipping it is no loss. */
export function namesOtherSplit(name: string): boolean {
  return OTHER_SPLIT.test(name);
}
