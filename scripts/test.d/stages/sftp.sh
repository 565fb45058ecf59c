# shellcheck shell=bash

sftp_e2e=./cmd/clinkctl/internal/e2e/sftp

default:sftp() {
  files_in_memory
  need gpg gnupg
  serve sftp
  integration -skip '^TestConformance$/^(rclone|ProFTPD)$|^TestKillFixedName$' -parallel 8 ./stage/sftp $sftp_e2e
}

default:verdicts() {
  serve_postgres
  serve sftp
  integration -parallel 4 ./cmd/clinkctl/internal/e2e/verdicts
}

long:sftp() {
  need gpg gnupg
  serve sftp
  integration -parallel 8 ./stage/sftp
  integration -parallel 8 -timeout 1h -skip '^TestKillFixedName$' $sftp_e2e -long
}

long:kill-sftp() {
  need gpg gnupg
  serve sftp
  integration_long -run '^TestKill(FixedName|Encrypted|Inbox)?$' -parallel 10 $sftp_e2e -kills "${kills:-50}"
}
