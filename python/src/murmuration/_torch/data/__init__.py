"""Splits a data set among the peers, and checks that they all have the same one."""
