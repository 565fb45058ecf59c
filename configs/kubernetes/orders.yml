# Runs orders.yaml from the ConfigMap "orders", with the variables in the Secret "lake".
apiVersion: batch/v1
kind: CronJob
metadata:
  name: orders
spec:
  schedule: "30 1 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  # The two deadlines end all attempts before the next night's run.
  startingDeadlineSeconds: 36000
  jobTemplate:
    spec:
      activeDeadlineSeconds: 43200
      backoffLimit: 10
      podFailurePolicy:
        rules:
          - action: FailJob            # retrying cannot help
            onExitCodes: {containerName: export, operator: In, values: [4, 64, 65]}
          - action: Ignore             # a drained node is not a failure
            onPodConditions: [{type: DisruptionTarget, status: "True"}]
      template:
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 30   # more than the job's grace (8s)
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: export
              image: registry.example.com/clinkctl:1
              workingDir: /jobs
              command: [/bin/sh, -c]   # exec lets SIGTERM reach clinkctl
              # Export yesterday (UTC) and any day of the last week that was missed.
              args: ['exec clinkctl run orders.yaml --keys "{date-7}..{date-1}" --wait 10m --timeout 7h --progress lines']
              envFrom: [{secretRef: {name: lake}}]
              resources:
                requests: {cpu: "1", memory: 1Gi}
                limits: {memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts: [{name: jobs, mountPath: /jobs, readOnly: true}]
          volumes: [{name: jobs, configMap: {name: orders}}]
