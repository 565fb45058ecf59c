# shellcheck shell=bash

long:many-files() { with_binary scripts/bench/many-files; }
