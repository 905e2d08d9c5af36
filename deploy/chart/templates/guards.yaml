{{- /* These refuse values that would lose keys, limits or passwords. An upgrade resets each value that it does not name. */}}
{{- $name := include "cellserver.name" . }}
{{- $tls := .Values.tls | default dict }}
{{- $pods := include "cellserver.pods" . | int }}
{{- $manual := "See docs/operate/kubernetes.md." }}
{{- if and .Values.single (gt (int .Values.masters) 1) }}
{{- fail "single=true is one pod, so it cannot have several masters." }}
{{- end }}
{{- if and (not .Values.single) (lt $pods 3) }}
{{- fail "Automatic failover needs at least three pods: raise replicas, or set single=true." }}
{{- end }}
{{- if not (include "cellserver.isOn" .Values.enabled) }}
{{- fail (printf "enabled=false takes effect only with \"condition: %s.enabled\" in the dependencies of a parent chart." .Chart.Name) }}
{{- end }}
{{- if gt (len $name) 52 }}
{{- fail (printf "The name %s has more than the 52 characters that a StatefulSet can have. Set fullnameOverride." $name) }}
{{- end }}
{{- /* Helm 4 lets one object replace another of its name. Subcharts share nothing but .Release. */}}
{{- with get .Release (print "cellserver/" $name) }}
{{- fail (printf "The subcharts %s and %s would both have the name %s. Give the new one another in fullnameOverride." . $.Chart.Name $name) }}
{{- end }}
{{- $_ := set .Release (print "cellserver/" $name) .Chart.Name }}

{{- define "cellserver.standaloneInUse" -}}
Several masters would cut off the clients of the Service {{ include "cellserver.name" . }}-standalone. Move them to cluster mode, and first upgrade with only standalone.enabled=false.
{{- end }}
{{- if and (gt (int .Values.masters) 1) (or (.Values.standalone).enabled (lookup "v1" "Service" .Release.Namespace (print $name "-standalone"))) }}
{{- fail (include "cellserver.standaloneInUse" .) }}
{{- end }}

{{- if $tls.enabled }}
{{- $secret := tpl (required "tls.enabled needs the name of a Secret in tls.existingSecret." $tls.existingSecret) . }}
{{- if and $tls.caSecret $tls.caConfigMap }}
{{- fail "Set only one of tls.caSecret and tls.caConfigMap." }}
{{- end }}
{{- $volume := include "cellserver.tlsVolume" (list $ true) | fromYamlArray | first }}
{{- range ($volume.projected).sources | default (list $volume) }}
{{- $kind := hasKey . "secret" | ternary "Secret" "ConfigMap" }}
{{- $source := .secret | default .configMap }}
{{- $object := $source.name | default $secret }}
{{- with $found := lookup "v1" $kind $.Release.Namespace $object }}
{{- range $source.items }}
{{- if not (dig "data" .key "" $found) }}
{{- fail (printf "The %s %s has nothing under the key %s. %s" $kind $object .key $manual) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $certificate := lookup "v1" "Secret" .Release.Namespace $secret | dig "data" ($tls.serverPublicKey | default "tls.crt") "" | b64dec }}
{{- if and $certificate $tls.announceHostnames (not .Values.single) }}
{{- $domain := printf ".%s-pods.%s.svc" $name .Release.Namespace }}
{{- range until $pods }}
{{- if not (include "cellserver.certifies" (list $certificate (print "*" $domain) (printf "%s-%d%s" $name . $domain))) }}
{{- fail (printf "tls.announceHostnames would cut off cluster clients. First add the name *%s to the certificate in the Secret %s." $domain $secret) }}
{{- end }}
{{- end }}
{{- end }}
{{- else if and (kindIs "invalid" $tls.enabled) (or $tls.existingSecret $tls.caSecret $tls.caConfigMap $tls.requireClientCertificate $tls.announceHostnames) }}
{{- fail "The values under tls take effect only with tls.enabled=true." }}
{{- end }}

{{- if .Release.IsInstall }}
{{- with and (not (include "cellserver.mayExistUnseen" .)) (include "cellserver.storageWarning" .) }}
{{- fail (print . " An upgrade cannot change that. If the volumes exist already, set checkStorage=false.") }}
{{- end }}
{{- else }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $notes := .metadata.annotations | default dict }}
{{- $isOurs := and (hasKey $notes "cellserver/masters") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) (has (get $notes "cellserver/chart") (list "" $.Chart.Name)) }}
{{- if and $isOurs (not (lookup "apps/v1" "StatefulSet" $.Release.Namespace $name)) }}
{{- fail (printf "These values would rename %s to %s, which has other volumes and passwords. Set fullnameOverride=%[1]s." .metadata.name $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $masters := dig "metadata" "annotations" "cellserver/masters" 1 . | int }}
{{- $replicas := dig "metadata" "annotations" "cellserver/replicas" 0 . | int }}
{{- $present := int .spec.replicas }}
{{- /* The consent is on the pods, and goes with them. A value would stay, and cover a later mistake. */}}
{{- range untilStep $pods $present 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- if lookup "v1" "Pod" $.Release.Namespace $pod | dig "metadata" "annotations" "cellserver/remove" "" | ne "true" }}
{{- fail (printf "These values would remove %d of the %d pods, with their keys, and %s is not marked for that. %s" (sub $present $pods) $present $pod $manual) }}
{{- end }}
{{- end }}
{{- if ne $pods $present }}{{ include "cellserver.refuseScaled" . }}{{ end }}
{{- if and (gt (int .spec.replicas) 1) (gt (max $masters $.Values.masters) 1) (ne $replicas (int $.Values.replicas)) }}
{{- fail (printf "With several masters, replicas must stay %d. %s" $replicas $manual) }}
{{- end }}
{{- if ne (dig "metadata" "annotations" "cellserver/tls" "false" .) ($tls.enabled | default false | toString) }}
{{- fail (printf "These values would turn TLS on or off, which needs all pods stopped. %s" $manual) }}
{{- end }}
{{- range .spec.volumeClaimTemplates }}
{{- $size := .spec.resources.requests.storage }}
{{- $class := .spec.storageClassName | default "" }}
{{- if or (ne (include "cellserver.bytes" $size) (include "cellserver.bytes" $.Values.storage)) (ne $class ($.Values.storageClass | default "")) }}
{{- fail (printf "An upgrade cannot change the volumes: keep storage=%s and storageClass=%q." $size $class) }}
{{- end }}
{{- end }}
{{- $secret := dig "metadata" "annotations" "cellserver/secret" $name . }}
{{- if and (not $.Values.existingSecret) (ne $secret $name) }}
{{- fail (printf "These values would change all passwords. Add --reset-then-reuse-values or --set existingSecret=%s to keep them." $secret) }}
{{- end }}
{{- end }}

{{- if and (kindIs "invalid" .Values.policies) (dig "data" "policies.conf" "" (lookup "v1" "ConfigMap" .Release.Namespace $name)) }}
{{- fail "These values have no policies. Add --reset-then-reuse-values to keep them, or --set policies=false to remove them." }}
{{- end }}
{{- if and (kindIs "invalid" .Values.cellgate.rules) (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-cellgate")) }}
{{- fail "These values have no cellgate.rules. Add --reset-then-reuse-values to keep cellgate, or --set cellgate.rules=false to remove it." }}
{{- end }}

{{- if .Values.cellgate.rules }}
{{- $trusted := get (.Values.cellgate.env | default dict) "CELLGATE_TRUSTED_PROXIES" | default .Values.cellgate.trustedProxies | default "" | toString | trim }}
{{- range .Values.cellgate.extraEnv }}{{ if eq .name "CELLGATE_TRUSTED_PROXIES" }}{{ $trusted = .value | default "valueFrom" }}{{ end }}{{ end }}
{{- if and (not $trusted) (include "cellserver.checksAddress" .) }}
{{- fail "The check section of cellgate.rules uses the client's address, also in place of a missing header. Set cellgate.trustedProxies to the address range of your proxies, or all their clients would share one limit. See docs/operate/cellgate.md." }}
{{- end }}
{{- if regexMatch `(?i)(/0|::ffff:[0-9a-f:.]+/96) *(,|$)` $trusted }}
{{- fail "cellgate.trustedProxies trusts every address, so any client could choose its own. List only your proxies and load balancers." }}
{{- end }}
{{- end }}
