"""A pytest plugin for `npm test -- --resume`. test/run/journal.ts defines the file."""

import collections
import json

import pytest


class Journal:
    """Deselects the tests that have passed, and records each test that ends."""

    def __init__(self, path, is_worker):
        self._path, self._is_worker = path, is_worker
        self._reports = collections.defaultdict(list)

    def pytest_collection_modifyitems(self, config, items):
        # The last line is empty, or another process is writing it.
        lines = self._path.read_text().split("\n")[:-1] if self._path.exists() else []
        passed = {json.loads(line)["name"] for line in lines}
        config.hook.pytest_deselected(items=[item for item in items if f"python/{item.nodeid}" in passed])
        items[:] = [item for item in items if f"python/{item.nodeid}" not in passed]

    def pytest_runtest_logreport(self, report):
        self._reports[report.nodeid].append(report)

    def pytest_runtest_logfinish(self, nodeid):
        reports = self._reports.pop(nodeid)
        if self._is_worker:
            return
        outcome = {
            "name": f"python/{nodeid}",
            "passed": int(all(each.passed for each in reports)),
            "skipped": int(any(each.skipped for each in reports)),
            "failures": [str(getattr(each.longrepr, "reprcrash", each.longrepr)) for each in reports if each.failed],
        }
        with self._path.open("a") as file:
            file.write(json.dumps(outcome) + "\n")

    def pytest_sessionfinish(self, session):
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
