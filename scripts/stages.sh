# shellcheck shell=bash
# The stage runner of .ci/run and `npm run test:long`. A script that sources this file sets REPORTS
# (a folder) and STAGES (names, in order), defines a function stage_NAME for each stage, and calls
# run_stages with its arguments. A stage fails if its function returns a non-zero status.

# Makes a test that lacks a prerequisite fail instead of being skipped.
export CI=true

selected=()
summary_arguments=()
background_groups=()

# Puts the programs of the packages on the PATH.
install_node_packages() {
  node scripts/install.mjs && PATH=$PWD/node_modules/.bin:$PATH
}

install_test_tools() {
  scripts/install-packages.sh prometheus=promtool strace e2fsprogs=mkfs.ext4 nginx haproxy zsh fish &&
    install_chromium && install_s3_server && install_resp_servers
}

install_chromium() {
  if [ -z "${CHROMIUM_PATH:-}" ] && ! command -v chromium chromium-browser google-chrome >/dev/null; then
    scripts/install-packages.sh chromium fonts-dejavu-core=chromium
  fi
}

# Puts the servers of test/support/resp/reference-programs.ts on the PATH, from conda-forge. Each
# needs its own prefix, because Valkey also installs a program named redis-server.
install_resp_servers() {
  local package prefix
  for package in redis-server=8.8.0 valkey-server=9.1.0; do
    prefix=$PWD/.cache/${package/=/-}
    PATH=$PATH:$prefix/bin
    [ -x "$prefix/bin/${package%=*}" ] ||
      micromamba create --yes --quiet "--prefix=$prefix" --override-channels --channel=conda-forge "$package" ||
      return
  done
}

# Puts SeaweedFS on the PATH, from conda-forge if the machine lacks it.
install_s3_server() {
  local prefix=$PWD/.cache/s3-server
  PATH=$PATH:$prefix/bin
  command -v weed >/dev/null ||
    micromamba create --yes --quiet "--prefix=$prefix" --override-channels --channel=conda-forge seaweedfs=4.18
}

# has_java MAJOR
# Succeeds if the compiler, and the JDK that Maven uses, have at least that version.
has_java() {
  local compiler maven
  compiler=$(javac --version 2>/dev/null | sed -nE 's/^javac ([0-9]+).*/\1/p')
  maven=$(mvn --batch-mode --version 2>/dev/null | sed -nE 's/^Java version: ([0-9]+).*/\1/p')
  [ "${compiler:-0}" -ge "$1" ] && [ "${maven:-0}" -ge "$1" ]
}

# Puts Go, Java, Python, grpcurl and Traefik on the PATH, from conda-forge if the machine lacks them.
install_language_tools() {
  local prefix=$PWD/.cache/language-tools packages=()
  PATH=$PATH:$prefix/bin
  # Go downloads the toolchain that a module requires.
  command -v go >/dev/null || packages+=(go-nocgo=1.26)
  command -v grpcurl >/dev/null || packages+=(grpcurl=1.9.3)
  command -v traefik >/dev/null || packages+=(traefik=3.7.1)
  scripts/install-packages.sh haproxy || return
  if ! has_java 25; then
    PATH=$prefix/bin:$PATH
    # Maven prefers this variable to the PATH.
    export JAVA_HOME=$prefix/lib/jvm
    [ -x "$prefix/bin/mvn" ] || packages+=(openjdk=25 maven)
  fi
  if ! python3 -c 'import ensurepip, pip, sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null; then
    PATH=$prefix/bin:$PATH
    [ -x "$prefix/bin/python3" ] || packages+=(python=3.15 pip)
  fi
  if [ ${#packages[@]} -eq 0 ]; then return 0; fi
  local action=create
  if [ -d "$prefix/conda-meta" ]; then action=install; fi
  micromamba "$action" --yes --quiet "--prefix=$prefix" --override-channels --channel=conda-forge \
    "${packages[@]}"
}

install_fault_tools() {
  scripts/install-packages.sh iptables=iptables-restore iproute2=tc e2fsprogs=mkfs.ext4
}

# run_tests SUITES COMMAND...
# Runs a command that writes a Jest report, and adds the report to the summary. SUITES lists the
# folders of test/, separated by commas, that must each have a test that passed.
run_tests() {
  local report=$REPORTS/$stage-${1//[,\/]/-}.json
  summary_arguments+=(--suites "$1" "$report")
  shift
  JEST_RESULTS_FILE=$report "$@"
}

system_jest() {
  npx jest --config=jest.system.config.mjs "$@"
}

is_selected() {
  [[ " ${selected[*]} " == *" $1 "* ]]
}

is_started() {
  [ -e "$REPORTS/$1.pid" ]
}

# start_idle_job NAME COMMAND...
# Starts a command in the background, unless the job NAME has been started before. It gets only the
# CPU time that no other process uses, so it must not depend on real time.
start_idle_job() {
  local name=$1
  shift
  if is_started "$name"; then return 0; fi
  # With autogroup scheduling, priorities only apply within a session, so lower the session's too.
  setsid bash -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"' -- "$@" \
    >"$REPORTS/$name.log" 2>&1 </dev/null &
  background_groups+=("-$!")
  echo $! >"$REPORTS/$name.pid"
}

# finish_jobs NAME...
# Waits for background jobs and prints their output. Fails if one of them failed.
finish_jobs() {
  local name status=0
  for name in "$@"; do
    wait "$(cat "$REPORTS/$name.pid")" || status=1
    cat "$REPORTS/$name.log"
  done
  return "$status"
}

# Jobs run in their own sessions, which Ctrl-C does not reach.
stop_jobs() {
  kill -- ${background_groups[@]+"${background_groups[@]}"} 2>/dev/null
  exit 130
}

# start_simulations COUNT
# Starts the jobs `simulation` and `recovery-simulation`, each with COUNT seeds from the commit.
start_simulations() {
  start_idle_job simulation npm run --silent simulate -- --commit-seeds "$1"
  start_idle_job recovery-simulation npm run --silent simulate -- --commit-seeds "$1" --recovery
}

format_duration() {
  printf '%d min %02d s' $(($1 / 60)) $(($1 % 60))
}

select_stages() {
  local name
  for name in "$@"; do
    if [[ " ${STAGES[*]} " != *" $name "* ]]; then
      echo "unknown stage \"$name\"; give no argument to run all stages, or some of: ${STAGES[*]}" >&2
      exit 2
    fi
  done
  for name in "${STAGES[@]}"; do
    if [ $# -eq 0 ] || [[ " $* " == *" $name "* ]]; then selected+=("$name"); fi
  done
}

# run_stages [STAGE...]
# Runs the named stages, or all of them, and continues after a failure. Prints the duration of each
# test file and stage and, as the last line, `N passed, N failed, N skipped`.
run_stages() {
  select_stages "$@"
  rm -rf "$REPORTS"
  mkdir -p "$REPORTS"
  trap stop_jobs INT TERM
  local stage started result line
  for stage in "${selected[@]}"; do
    printf '\n== %s\n' "$stage"
    started=$SECONDS
    if "stage_$stage" </dev/null; then result=passed; else result=failed; fi
    summary_arguments+=("--$result-stage" "$stage")
    line=$(printf '%-12s %-7s %12s' "$stage" "$result" "$(format_duration $((SECONDS - started)))")
    echo "== $line"
    summary_arguments+=(--stage-line "$line")
  done
  printf '\n== Summary\n'
  summary_arguments+=(--stage-line "$(printf '%-20s %12s' total "$(format_duration "$SECONDS")")")
  node scripts/ci-summary.ts "${summary_arguments[@]}" </dev/null
}
