# shellcheck shell=bash
# Shared by the servers that run OpenSSH.
# shellcheck source=scripts/services/database.sh
. "$(dirname "${BASH_SOURCE[0]}")/database.sh"

# sshd can take the user nobody for a locked account.
[ "$(id -u)" != 0 ] || unprivileged=(setpriv --reuid=daemon --regid=daemon --clear-groups)

# Servers are only unpacked, because installing one would start it on every interface.
unpack() {
  mkdir -p "$cache/$1"
  (cd "$cache/$1" && apt-get download -qq "${@:2}" && printf '%s\n' ./*.deb | xargs -I{} dpkg -x {} . && touch ready)
}

install_openssh() {
  if [ ! -e "$cache/openssh/ready" ]; then
    apt_install openssh-client libwrap0
    unpack openssh openssh-server
  fi
  need ssh-keygen openssh-client
}

# openssh_settings prints those for an unpacked server that accepts the key id_ed25519, and the
# certificates that this key has signed.
openssh_settings() {
  printf '%s\n' "AuthorizedKeysFile $data/id_ed25519.pub" 'PidFile none' 'StrictModes no' 'UsePAM no' 'MaxStartups 200' 'PasswordAuthentication no'
  echo "TrustedUserCAKeys $data/id_ed25519.pub"
  if [ -e "$cache/openssh/usr/lib/openssh/sshd-session" ]; then # since 9.8
    printf '%s\n' 'PerSourcePenalties no' "SshdSessionPath $cache/openssh/usr/lib/openssh/sshd-session"
  fi
  [ ! -e "$cache/openssh/usr/lib/openssh/sshd-auth" ] || echo "SshdAuthPath $cache/openssh/usr/lib/openssh/sshd-auth"
}
