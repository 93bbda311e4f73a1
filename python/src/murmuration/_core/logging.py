"""The `murmuration` logger, which prints progress unless the application has configured logging itself."""

import logging
import os
import sys

logger = logging.getLogger("murmuration")


class _DefaultHandler(logging.Handler):
    """Writes to standard error, above any tqdm progress bar. It stays silent while the logger has another handler."""

    def emit(self, record: logging.LogRecord) -> None:
        if len(logger.handlers) > 1 or (logger.propagate and logging.root.handlers):
            return
        try:
            line = self.format(record)
            tqdm = getattr(sys.modules.get("tqdm"), "tqdm", None)
            # Without a bar, `write` would create tqdm's lock, for which Python starts another process.
            if tqdm is not None and getattr(tqdm, "_instances", None):
                tqdm.write(line, file=sys.stderr)
            else:
                sys.stderr.write(f"{line}\n")
        except Exception:
            self.handleError(record)


def info(message: str) -> None:
    logger.info("murmuration: %s", message)


def warn(message: str) -> None:
    logger.warning("murmuration: %s", message)


def _configure() -> None:
    logger.addHandler(_DefaultHandler())
    name = os.environ.get("MURMUR_LOG_LEVEL", "").strip().upper()
    if name in ("DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"):
        logger.setLevel(name)
        return
    if logger.level == logging.NOTSET:
        logger.setLevel(logging.INFO)
    if name:
        warn(f"ignoring MURMUR_LOG_LEVEL={name!r}; set it to info, warning or error")


_configure()
